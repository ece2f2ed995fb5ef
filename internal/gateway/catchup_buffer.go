package gateway

import (
	"slices"

	"gopush/internal/message"
)

// Limits on the new messages that are buffered for all catch-ups of one connection together. When a
// limit is exceeded, the oldest buffered messages are dropped.
const (
	maxBufferedMessages = 256
	maxBufferedBytes    = 256 << 10
)

// A liveBuffer keeps the new messages of a catch-up until the missed messages before them have been
// sent.
type liveBuffer struct {
	messages []*message.Message // sorted by ID
	bytes    int                // the total size of the messages
	newest   int64              // ID of the last message that was ever added
	// lastDropped is the ID of the last stored message that was dropped. The catch-up must read the
	// store at least up to that ID.
	lastDropped int64
}

// add appends m, unless it was added before.
func (b *liveBuffer) add(m *message.Message) {
	if m.ID > b.newest {
		b.newest = m.ID
		b.bytes += m.Size()
		b.messages = append(b.messages, m)
	}
}

// hasBelow reports whether b has a message with an ID below the given one.
func (b *liveBuffer) hasBelow(id int64) bool { return len(b.messages) > 0 && b.messages[0].ID < id }

// takeOldest removes and returns the first message, which must exist.
func (b *liveBuffer) takeOldest() *message.Message {
	m := b.messages[0]
	b.messages = slices.Delete(b.messages, 0, 1)
	b.bytes -= m.Size()
	return m
}

// removeAll empties b.
func (b *liveBuffer) removeAll() {
	clear(b.messages)
	b.messages = b.messages[:0]
	b.bytes = 0
}

// Buffer adds new messages to the buffer of r, and then drops messages until c is within its
// limits.
func (cu *catchUps) Buffer(l *loop, c *conn, r *catchUp, messages []*message.Message) {
	b := &r.buffer
	for _, m := range messages {
		b.add(m)
	}

	// While the kernel's memory is short, stored messages wait in the store, apart from about a
	// page.
	for l.g.sockets.IsShort() && b.bytes > shortPage && b.messages[0].Stored() {
		cu.dropOldest(l, c, b)
	}

	for excessive := c.excessiveBuffer(); excessive != nil; excessive = c.excessiveBuffer() {
		cu.dropOldest(l, c, excessive)
	}
}

// excessiveBuffer returns the buffer of c that has the most messages if c exceeds a limit, and
// otherwise nil.
func (c *conn) excessiveBuffer() *liveBuffer {
	var longest *liveBuffer
	var messages, bytes int
	for r := c.firstCatchUp(); r != nil; r = r.next {
		messages += len(r.buffer.messages)
		bytes += r.buffer.bytes
		if longest == nil || len(r.buffer.messages) > len(longest.messages) {
			longest = &r.buffer
		}
	}

	// A single message may have any size, so the limit on bytes leaves one in each buffer.
	hasTooManyBytes := bytes > maxBufferedBytes && len(longest.messages) > 1
	if messages > maxBufferedMessages || hasTooManyBytes {
		return longest
	}
	return nil
}

// dropOldest removes the oldest message from b, a buffer of c. A stored message is read from the
// store later. An unstored one is lost, and counted.
func (cu *catchUps) dropOldest(l *loop, c *conn, b *liveBuffer) {
	dropped := b.takeOldest()
	if dropped.Stored() {
		b.lastDropped = dropped.ID
	} else {
		l.g.Stats.DroppedLive.Add(1)
		l.g.limits.Load().Namespaces.For(dropped.Key).Counters.CountDrop()
		c.reportFlags |= hasSkipped
	}
}

// bufferPosted buffers the messages that a fan-out pass is still delivering to r's subscriber set.
// They may be older than some messages of the page that was just read, so they must be merged with
// that page. When the pass reaches c later, liveBuffer.add ignores them.
func (cu *catchUps) bufferPosted(l *loop, c *conn, r *catchUp) {
	if pass := l.subs.Set(r.ref).pass; pass != nil {
		cu.Buffer(l, c, r, pass.current)
		cu.Buffer(l, c, r, pass.pending)
	}
}
