package command

import (
	"context"

	"gopush/internal/message"
)

// blockingRead returns the blocking read for the command.
func (l *streamRead) blockingRead(o readOptions, c *call) *BlockingRead {
	w := &BlockingRead{
		Block:        o.block,
		TimeoutReply: timeoutReply(c.resp3),
		Keys:         make([]string, 0, len(l.streams)),
		After:        make([]int64, 0, len(l.streams)),
	}
	seen := newKeySet(len(l.streams))
	for i := range l.streams {
		p := &l.streams[i]
		p.repeated = seen.addOrSeen(p.key)
		if !p.repeated {
			w.Keys, w.After = append(w.Keys, p.key), append(w.After, p.after)
		}
	}
	w.RepeatsKey = len(w.Keys) < len(l.streams)
	isRESP3, stats := c.resp3, &c.server.Stats
	w.Try = func(ctx context.Context, dst []byte, after []int64) ([]byte, bool) {
		r := reply{dst: dst, resp3: isRESP3}
		ok := l.reply(ctx, &r, after)
		stats.countReply(r.dst[len(dst):])
		return r.dst, ok
	}
	if l.batches != nil {
		w.TrySmall = func(ctx context.Context, dst []byte, after []int64, maxBytes int) ([]byte, bool, bool) {
			all, err := l.find(ctx, after, maxBytes)
			if err == errNeedsMemory {
				return dst, false, false
			}
			r := reply{dst: dst, resp3: isRESP3}
			found := r.readResult(all, err)
			stats.countReply(r.dst[len(dst):])
			return r.dst, found, true
		}
	}
	keys := w.Keys
	w.Append = func(dst []byte, key int, messages []*message.Message) []byte {
		r := reply{dst: dst, resp3: isRESP3}
		messages = l.limitToReply(messages)
		r.streamsHeader(1)
		r.streamHeader(keys[key])
		r.array(len(messages))
		for _, m := range messages {
			r.entry(m)
		}
		return r.dst
	}
	return w
}

// limitToReply returns the longest prefix of messages that fits into one reply. The first message
// is always included.
func (l *streamRead) limitToReply(messages []*message.Message) []*message.Message {
	if l.count > 0 && len(messages) > l.count {
		messages = messages[:l.count]
	}
	bytesLeft := l.maxBytes
	for i, m := range messages {
		bytesLeft -= len(m.Payload)
		if bytesLeft < 0 && i > 0 {
			return messages[:i]
		}
	}
	return messages
}

// timeoutReply returns the reply for a read that found no messages.
func timeoutReply(isRESP3 bool) []byte {
	r := reply{resp3: isRESP3}
	r.nullArray()
	return r.dst
}

// keySet holds the keys that a command has named so far.
type keySet map[string]struct{}

// newKeySet returns an empty set for a command with n keys. It returns nil for a single key, which
// cannot repeat.
func newKeySet(n int) keySet {
	if n < 2 {
		return nil
	}
	return make(keySet, n)
}

// addOrSeen adds key to the set and reports whether it was already present.
func (s keySet) addOrSeen(key string) bool {
	if s == nil {
		return false
	}
	_, again := s[key]
	s[key] = struct{}{}
	return again
}
