package gateway

import (
	"time"

	"gopush/internal/wire/ws"
)

// A short message hardly shrinks if it is compressed alone, but the comments of a busy room
// together shrink to a third. If a protocol allows it, the short messages of a fan-out pass
// therefore share a WebSocket frame, which is compressed once for all subscribers that get exactly
// these messages.
//
// A long message keeps its own frame, because that is already compressed. So a joined frame holds
// at most maxPassMessages times minCompressedBytes, which is 128 KiB. Some clients refuse a frame
// of more than 1 MiB.

// Joinable is an Encoding whose clients accept several messages in one WebSocket message.
type Joinable interface {
	Encoding
	// AppendSeparator appends what must stand between the messages in dst and a further one.
	AppendSeparator(dst []byte) []byte
	// JoinsFor reports whether the client may get joined frames. It is called for each write of
	// such frames, so it must be quick.
	JoinsFor(s Session) bool
}

// joined marks the variant of joined frames.
const joined variant = 1 << kindShift

// Compressing a frame costs as much CPU time as ten writes, and more for each message in it. The
// shorter writes make up for that cost only if the pass has enough subscribers and deliveries. With
// a send_interval, the writes that the interval saves make up for it.
const (
	minJoiningAudience             = 128
	minJoiningDeliveries           = 2000
	minJoiningAudienceWithInterval = 8
)

// PaysToJoin reports whether a pass of the set should join its messages for the given number of
// subscribers.
func (fo *fanout) PaysToJoin(l *loop, set *subscriberSet, pass *fanoutPass, audience int) bool {
	if len(pass.current) < 2 || audience < minJoiningAudienceWithInterval {
		return false
	}
	isLarge := audience >= minJoiningAudience && audience*len(pass.current) >= minJoiningDeliveries
	return isLarge || fo.sendIntervalOf(l, set) > 0
}

// Joined returns the frames to send to c, which must be due to get all the frames f of the pass.
// The result is f, or has the same messages in fewer frames. The caller must send the result whole.
func (fo *fanout) Joined(l *loop, c *conn, set *subscriberSet, pass *fanoutPass, f *frames) *frames {
	if !pass.joins || flags(f.variant)&deflates == 0 {
		return f
	}
	e, isJoinable := l.g.encodings.at(uint8(f.variant)).(Joinable)
	if !isJoinable || !e.JoinsFor(Session{l, c}) {
		return f
	}

	all := pass.framesOf(f.variant | joined)
	if len(all.starts) == 0 {
		all.starts = append(all.starts, 0)
		all.bytes = l.encoder.AppendJoined(all.bytes, e, f)
	}
	if len(all.bytes) == 0 {
		return f
	}
	if set.pass != nil { // Deferred messages outlast the pass.
		set.pass.joinedWrites++
	}
	return all
}

// AppendJoined appends the WebSocket frames f to dst, with each run of short messages as one frame.
// It appends nothing if no run is long enough to compress.
func (en *encoder) AppendJoined(dst []byte, e Joinable, f *frames) []byte {
	copied := 0 // number of frames of f that dst has
	for first := 0; first < len(f.starts); {
		end := en.gatherRun(e, f, first)
		if len(en.payload) >= minCompressedBytes {
			dst = append(dst, f.bytes[f.starts[copied]:f.starts[first]]...)
			dst = en.appendPayload(dst, f.variant)
			copied = end
		}
		first = end + 1 // The frame at the index "end" is a long one.
	}

	if copied > 0 && copied < len(f.starts) {
		dst = append(dst, f.bytes[f.starts[copied]:]...)
	}
	return dst
}

// gatherRun sets en.payload to the consecutive short messages of f that begin at the index "first".
// It returns the index after the last of them.
func (en *encoder) gatherRun(e Joinable, f *frames, first int) (end int) {
	en.payload = en.payload[:0]
	for end = first; end < len(f.starts); end++ {
		payload, isCompressed := ws.PayloadOf(f.frame(end))
		if isCompressed || len(payload) >= minCompressedBytes {
			break
		}
		en.payload = append(e.AppendSeparator(en.payload), payload...)
	}
	return end
}

// maxJoinedPause limits the result of pauseAfterJoined.
const maxJoinedPause = 100 * time.Millisecond

// pauseAfterJoined returns how long the set should wait after a pass of the given duration, because
// of its joined frames. These make a pass shorter. A busy room would spend that gain on more passes
// with fewer messages, which cost more CPU time and compress worse. So the set waits as long as the
// writes of joined frames have taken.
func (set *subscriberSet) pauseAfterJoined(elapsed time.Duration) time.Duration {
	if elapsed < minPassForPause || set.pass.joinedWrites == 0 {
		return 0
	}
	share := float64(set.pass.joinedWrites) / float64(max(set.many.Len(), set.pass.joinedWrites))
	return min(time.Duration(share*float64(elapsed)), maxJoinedPause)
}
