package gateway

import (
	"maps"
	"slices"
	"strings"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// When a connection already has pending output, the policy of the key decides what happens to new
// messages:
//
//	close   queue them; above max_pending_bytes or max_pending_messages, close the connection
//	drop    queue them; above these limits, drop unstored messages
//	latest  keep only the newest unstored message, outside the queue, until the queue is empty
//
// Stored messages are never dropped. If one does not fit, the connection is closed, or it switches
// to catch-up if its protocol can resume. It then reads the rest from the store once its pending
// output has been written, like a client that reconnects.

// SlowPolicy determines what happens to messages for a connection that reads too slowly.
type SlowPolicy uint8

const (
	SlowClose SlowPolicy = iota
	SlowDrop
	SlowLatest
)

// SlowConsumers is the policy for keys, or patterns, that begin with a prefix.
type SlowConsumers struct {
	Prefix string
	Policy SlowPolicy
}

// policyOf returns the policy with the longest prefix that matches the key or pattern of g.
func (l *loop) policyOf(g *group) (p SlowPolicy) {
	longest := -1
	for _, s := range l.g.limits.Load().SlowConsumers {
		if len(s.Prefix) > longest && strings.HasPrefix(g.channel.Key(), s.Prefix) {
			longest, p = len(s.Prefix), s.Policy
		}
	}
	return p
}

// latest holds unstored messages outside a connection's output queue, at most one per subscriber
// set.
type latest struct {
	of    map[uint32]latestMessage // by subscriber set
	bytes int                      // total payload size
}

type latestMessage struct {
	*message.Message
	channel *channel.Channel
	variant variant
}

// sizeOfLatest is the approximate overhead of one entry of latest, in bytes.
const sizeOfLatest = 64

func (q *latest) size() int { return q.bytes + sizeOfLatest*len(q.of) }

// sendSlowly applies the policy p to w.now[first:] for a connection with pending output. The
// argument "before" is the message ID up to which c already has all stored messages.
func (l *loop) sendSlowly(c *conn, s *subscription, p SlowPolicy, w *walk, f *frames, first int, before int64) {
	newest := len(w.now) - 1
	if p == SlowLatest {
		l.forgetLatest(c, s.ref, true)
	}
	for i := first; i <= newest; i++ {
		m, b := w.now[i], f.frame(i)
		full := c.out != nil && l.overfull(c, len(b), 1)
		switch {
		case full && m.Stored():
			l.fallBehind(c, s, before, w.now[i:])
			return
		case p == SlowLatest && !m.Stored() && c.out != nil:
			if i < newest || !l.keepLatest(c, s.ref, f.variant, m) {
				l.skip(c)
			}
		case full:
			l.skip(c)
		default:
			l.delivered++
			l.sendFrames(c, b, 1, f)
		}
		before = m.Mid
	}
}

// skip counts an unstored message that c does not get.
func (l *loop) skip(c *conn) {
	l.g.Stats.DroppedSlow.Add(1)
	c.remembered |= hasSkipped
}

// frame returns the frame of the ith message.
func (f *frames) frame(i int) []byte {
	if i+1 < len(f.starts) {
		return f.bytes[f.starts[i]:f.starts[i+1]]
	}
	return f.bytes[f.starts[i]:]
}

// fallBehind switches s to catch-up because messages[0] does not fit into c's queue. That message
// and the following ones are then read from the store. If s subscribes to a pattern, which cannot
// be read from the store, c is closed instead.
func (l *loop) fallBehind(c *conn, s *subscription, before int64, messages []*message.Message) {
	if c.state != open || s.how&pattern != 0 {
		l.close(c, Slow)
		return
	}
	l.forgetLatest(c, s.ref, true)
	r := &resume{ref: s.ref, position: before, behind: true}
	c.more().addResume(r)
	s.seen = before
	l.g.Stats.FellBehind.Add(1)
	l.hold(c, r, messages)
	l.weigh(c)
}

// keepLatest keeps m outside c's queue as the newest message of the subscriber set ref. It returns
// false if that would exceed the limits on pending output.
func (l *loop) keepLatest(c *conn, ref uint32, v variant, m *message.Message) bool {
	limits, q := l.g.limits.Load(), c.more().latest
	if q == nil {
		q = &latest{of: make(map[uint32]latestMessage, 1)}
		c.aux.latest = q
	}
	if len(q.of) > 0 && (len(q.of) >= limits.MaxPendingMessages || q.bytes+len(m.Payload) > limits.MaxPendingBytes) {
		return false
	}
	q.of[ref] = latestMessage{m, l.groups.At(ref).channel, v}
	q.bytes += len(m.Payload)
	l.weigh(c)
	return true
}

// forgetLatest discards the message that keepLatest kept for the subscriber set with index ref,
// because a newer message has arrived or the subscription has ended. If the argument "dropped" is
// true, the message is counted as dropped.
func (l *loop) forgetLatest(c *conn, ref uint32, dropped bool) {
	if c.aux == nil || c.aux.latest == nil {
		return
	}
	q := c.aux.latest
	m, waits := q.of[ref]
	if !waits {
		return
	}
	if dropped {
		l.skip(c)
	}
	q.bytes -= len(m.Payload)
	if delete(q.of, ref); len(q.of) == 0 {
		c.aux.latest = nil
	}
	l.weigh(c)
}

// sendLatest sends the messages that keepLatest kept. It is called when c's queue has become empty.
func (l *loop) sendLatest(c *conn) {
	if c.aux == nil || c.aux.latest == nil {
		return
	}
	q := c.aux.latest
	c.aux.latest = nil
	l.weigh(c)
	var out []byte
	for _, ref := range slices.Sorted(maps.Keys(q.of)) {
		m := q.of[ref]
		out = l.appendMessage(out, m.variant, m.channel, m.Message)
	}
	l.delivered += int64(len(q.of))
	l.send(c, out, len(q.of))
}
