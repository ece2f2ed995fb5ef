package durablestreams

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unique"

	"gopush/internal/feature/streams"
	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/web"
)

const (
	// pingInterval is below 30 s because many proxies close a connection that is idle for that
	// long.
	pingInterval = 25 * time.Second
	// accessCheckInterval is how often an administrator's right to read is checked.
	accessCheckInterval = 5 * time.Second
	// keepAliveTime is how long a connection waits for the next request after a long poll.
	keepAliveTime = 10 * time.Second
	// maxUnreadTime is how long output may stay unread before the client is disconnected.
	maxUnreadTime = 5 * time.Minute
	// responseEnded is the reason for closing a connection whose response is complete. The gateway
	// closes its side, and then waits for the client to do the same.
	responseEnded = gateway.PeerClosed
)

// reader is the state of a connection with a live read. Its event loop owns it.
type reader struct {
	key      string
	streamID int64
	offset   int64 // the client has the data up to this offset
	tail     int64 // the end of the stream when the request arrived
	cursor   int64
	// remaining is the time for which the response may continue after the next call of Due.
	remaining time.Duration
	interval  time.Duration         // the longest time between two calls of Due
	headers   unique.Handle[string] // the header lines known in advance; readers share them
	start     *start                // nil once the client has subscribed
	isAllowed func() bool           // reports whether an admin may still read; nil for clients

	format    format
	isPoll    bool // the response is that of a long poll, and not Server-Sent Events
	mustClose bool // the connection cannot be used for another request
	hasBegun  bool // the status line has been sent
	isDone    bool // the response is complete
	isActive  bool // the reader has got data since the last call of Due
	isQueued  bool // a check of the stream is waiting to start
}

// start holds what a reader needs only until it has subscribed.
type start struct {
	first []byte // the first events
}

// live is the gateway's protocol for live reads, and also the encoding of their subscriptions. Each
// reader gets bytes of its own, which are all in the prefix of a message.
type live struct{ streams *streams.Service }

// Name returns the name of the protocol in records and in the admin API.
func (live) Name(bool) string { return "stream" }

// Joined begins Server-Sent Events. A long poll sends nothing yet.
func (live) Joined(s gateway.Session, dst []byte, joins []gateway.Join) (answer []byte, stays bool) {
	rd := s.State().(*reader)
	start := rd.start
	rd.start = nil
	if refusal := gateway.RefusalOfAny(joins); refusal != nil {
		return rd.appendError(dst, &web.Error{Status: refusal.Status, Code: refusal.Code, Message: refusal.Text}), false
	}
	s.SetListenOnly()
	rd.setTimer(s)
	if rd.isPoll {
		rd.mustClose = rd.mustClose || !s.AllowHandOver()
		return dst, true
	}
	s.KeepAlive()
	rd.mustClose = true // Without chunked encoding, closing the connection ends the body.
	return append(append(rd.appendHead(dst, http.StatusOK), "\r\n"...), start.first...), true
}

func (rd *reader) setTimer(s gateway.Session) {
	wait := min(rd.remaining, rd.interval)
	if rd.isAllowed != nil {
		wait = min(wait, accessCheckInterval)
	}
	rd.remaining -= wait
	s.SetDue(wait)
}

// appendHead appends the status line and the headers that are known in advance.
func (rd *reader) appendHead(dst []byte, status int) []byte {
	rd.hasBegun = true
	dst = strconv.AppendInt(append(dst, "HTTP/1.1 "...), int64(status), 10)
	dst = append(append(append(dst, ' '), http.StatusText(status)...), "\r\n"...)
	for line := range strings.Lines(rd.headers.Value()) {
		if status == http.StatusOK || !strings.HasPrefix(line, "Content-Type:") {
			dst = append(dst, line...)
		}
	}
	if rd.mustClose {
		dst = append(dst, "Connection: close\r\n"...)
	}
	return append(time.Now().UTC().AppendFormat(append(dst, "Date: "...), http.TimeFormat), "\r\n"...)
}

// appendError appends an error response of the v1 API, after which the connection is closed.
func (rd *reader) appendError(dst []byte, e *web.Error) []byte {
	rd.mustClose, rd.isDone = true, true
	body := message.EncodeJSON(map[string]*web.Error{"error": e})
	h := rawHeaders(rd.appendHead(dst, e.Status))
	if e.Status == http.StatusServiceUnavailable {
		h.Set("Retry-After", "1")
	}
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	return append(append(h, "\r\n"...), body...)
}

// appendPollResponse appends the response to a long poll. The payload may be empty.
func (rd *reader) appendPollResponse(dst, payload []byte, at position) []byte {
	rd.isDone = true
	if len(payload) == 0 {
		h := rawHeaders(rd.appendHead(dst, http.StatusNoContent))
		at.setHeaders(&h, rd.cursor)
		return append(h, "\r\n"...)
	}
	body := joinChunks(rd.format == jsonFormat, []streams.Chunk{{Payload: payload}})
	h := rawHeaders(rd.appendHead(dst, http.StatusOK))
	at.setHeaders(&h, rd.cursor)
	h.Set("Content-Length", strconv.Itoa(len(body)))
	return append(append(h, "\r\n"...), body...)
}

// WantsControlMessages makes the gateway deliver the messages that close or delete a stream.
func (live) WantsControlMessages(gateway.Session) bool { return true }

// Append implements gateway.Encoding.
func (live) Append(dst []byte, _ string, _ *message.Message) []byte { return dst }

// AppendPrefix appends what the reader of s gets for the message m.
func (live) AppendPrefix(dst []byte, s gateway.Session, m *message.Message) []byte {
	rd := s.State().(*reader)
	if rd.isDone {
		return dst
	}
	dst = rd.appendMessage(dst, m)
	if rd.isDone {
		s.DoLater(rd.finish)
	}
	return dst
}

// eventOverhead is the usual size of a data event and a control event, without the data.
const eventOverhead = 160

func (rd *reader) appendMessage(dst []byte, m *message.Message) []byte {
	st, ok := streams.StateOf(m)
	switch {
	case !ok || st.IsDeleted || st.ID != rd.streamID:
		return rd.appendEnd(dst, findRefusal(streams.ErrNotFound))
	case m.VisiblePrev() != rd.offset:
		// The reader has skipped data, or has data that the store has lost. The next request gets
		// the skipped data, or an error.
		return rd.appendEnd(dst, nil)
	case m.IsControl() && !st.IsClosed():
		return dst
	}
	rd.offset, rd.isActive = st.Tail, true
	at := position{st.Tail, st.Tail >= rd.tail, st.Ending}
	if rd.isPoll {
		return rd.appendPollResponse(dst, m.Payload, at)
	}
	if !m.IsControl() {
		dst = rd.format.appendDataEvent(slices.Grow(dst, len(m.Payload)+eventOverhead), m.Payload)
	}
	rd.isDone = st.IsClosed()
	return at.appendControlEvent(dst, rd.cursor)
}

// appendEnd ends the response without further data. A long poll gets the error e, unless that is
// nil. Server-Sent Events just end, and the client learns of an error when it asks again.
func (rd *reader) appendEnd(dst []byte, e *web.Error) []byte {
	switch {
	case rd.hasBegun:
		rd.isDone = true
		return dst
	case e != nil:
		return rd.appendError(dst, e)
	}
	return rd.appendPollResponse(dst, nil, position{offset: rd.offset, isUpToDate: true})
}

// end completes the response as appendEnd does, unless it is already complete.
func (rd *reader) end(s gateway.Session, do *gateway.Step, e *web.Error) {
	if !rd.isDone {
		do.Reply = rd.appendEnd(do.Reply, e)
		rd.finish(s, do)
	}
}

// finish ends the subscription of a complete response.
func (rd *reader) finish(s gateway.Session, do *gateway.Step) {
	s.UnsubscribeAll()
	if rd.mustClose {
		do.Close = responseEnded
		return
	}
	s.SetDue(keepAliveTime)
}

// Read passes the request that follows a long poll to net/http. A request that arrives before the
// response is complete is discarded, and the client learns that from the end of the connection.
func (live) Read(s gateway.Session, in []byte, do *gateway.Step) (used int) {
	rd := s.State().(*reader)
	do.HandOver = rd.isDone && !rd.mustClose
	if do.HandOver {
		return 0
	}
	rd.mustClose = true
	return len(in)
}

// Gap ends the response, because a reader must not skip data. A stream that is deleted during the
// catch-up looks like a gap, too, so a long poll first asks the store why the data is missing.
func (l live) Gap(s gateway.Session, dst []byte, _ gateway.Gap) (notice []byte, stays bool) {
	s.DoLater(func(s gateway.Session, do *gateway.Step) {
		rd := s.State().(*reader)
		if rd.hasBegun {
			rd.end(s, do, nil)
			return
		}
		l.check(s, rd, do, true)
	})
	return dst, true
}

// check asks the store whether a new request of the reader would be refused, and if so, ends the
// response with that error. If mustEnd is set, it ends the response in any case.
func (l live) check(s gateway.Session, rd *reader, do *gateway.Step, mustEnd bool) {
	key, streamID, offset := rd.key, rd.streamID, rd.offset
	if mustEnd { // An idle reader is at the end of its stream, where a read finds no data.
		do.Job.MaxReply = message.MaxStreamBatchBytes(s.Limits().MaxMessageBytes)
	}
	do.Job.Work = func(ctx context.Context, dst []byte) ([]byte, func(gateway.Session)) {
		page, err := l.streams.Read(ctx, key, offset, 1)
		if page.ID != 0 && page.ID != streamID {
			err = streams.ErrNotFound // Another stream has taken the name.
		}
		refusal := findRefusal(err)
		if refusal == nil && !mustEnd {
			return dst, nil
		}
		return dst, func(s gateway.Session) {
			s.DoLater(func(s gateway.Session, do *gateway.Step) { rd.end(s, do, refusal) })
		}
	}
}

// checkIfIdle checks the stream of a reader that has got nothing since the last call. No message
// tells the readers that the store has lost a stream, or that it was removed from a full store.
func (l live) checkIfIdle(s gateway.Session, rd *reader) {
	if !rd.isActive && !rd.isQueued {
		rd.isQueued = true
		s.DoLater(func(s gateway.Session, do *gateway.Step) {
			rd.isQueued = false
			if !rd.isDone {
				l.check(s, rd, do, false)
			}
		})
	}
	rd.isActive = false
}

// Ended closes the connection.
func (live) Ended(_ gateway.Session, dst []byte, _ string, _ gateway.Reason) (notice []byte, stays bool) {
	return dst, false
}

// Due ends a response whose time is over, and keeps Server-Sent Events open with a comment. It
// closes the connection if the client may no longer read or has stopped reading.
func (l live) Due(s gateway.Session, do *gateway.Step) {
	switch rd := s.State().(*reader); {
	case rd.start != nil:
		do.Close = gateway.FirstPacketTimeout
	case rd.isDone:
		do.Close = responseEnded
	case rd.isAllowed != nil && !rd.isAllowed():
		do.Close = gateway.Kicked
	case s.UnreadFor() > maxUnreadTime:
		do.Close = gateway.Slow
	case rd.remaining == 0:
		rd.end(s, do, nil)
	default:
		if !rd.isPoll && s.UnreadFor() == 0 {
			s.ResetIdle() // The client has read everything, so it counts as alive.
			do.Reply = append(do.Reply, ":\n\n"...)
		}
		l.checkIfIdle(s, rd)
		rd.setTimer(s)
	}
}

// Bye answers a request that is still waiting.
func (live) Bye(s gateway.Session, dst []byte, why gateway.Reason, _ time.Duration) []byte {
	if why == gateway.TokenRefused || why == gateway.KeyUnknown || why == gateway.Disconnected {
		return s.State().(*reader).appendEnd(dst, &web.Error{Status: http.StatusForbidden, Code: "token", Message: "the access to this key has ended: " + why.Public()})
	}
	return s.State().(*reader).appendEnd(dst, unavailable("unavailable", "the node has ended the request: "+why.Public()+"; try again"))
}
