package gateway

import (
	"slices"
	"time"

	"gopush/internal/gateway/budget"
	"gopush/internal/message"
	"gopush/internal/namespace"
)

// deferredMessages holds the messages that wait for room on a connection's link. They are outside
// the output queue, so other output overtakes them, and they can still be skipped. The position of
// their subscription, subscription.seen, stays below them.
type deferredMessages struct {
	bySet map[uint32]*deferredQueue // never empty; the map key is the index of the subscriber set
	turns []*deferredQueue          // the queues in the order of their turns, and some ended ones

	bytes int // size of the messages
	parts int // number of values of deferredPart

	since time.Duration // when the first message was deferred, or the link was last found idle
	due   time.Duration // when to measure again
}

// pause returns the time until the next poll.
func (d *deferredMessages) pause(now time.Duration) time.Duration {
	return min((now-d.since)/8, maxDeferredPause)
}

// deferredQueue holds the deferred messages of one subscription, oldest first.
type deferredQueue struct {
	slowRules
	ref    uint32         // index of the subscriber set
	parts  []deferredPart // empty if the queue has ended
	stored int            // number of stored messages
	// hasSkippedStored means that a stored message was skipped, and its successor is still here.
	hasSkippedStored bool

	counters *namespace.Counters // may be nil
}

// deferredPart is the rest of a fan-out pass, from the message with the index "next".
type deferredPart struct {
	*deferredPass
	next int
}

// deferredPass is a lasting copy of a fan-out pass. The connections that defer the pass share the
// copy, and thereby its frames.
type deferredPass struct {
	*fanoutPass
	at     time.Duration // when the copy was made, counted from loop.start
	shared budget.Shared
}

// Approximate sizes, in bytes. A message's overhead includes its envelope on the wire.
const (
	sizeOfDeferredQueue = 192
	sizeOfDeferredPart  = 32
	messageOverhead     = 64
)

func deferredSize(m *message.Message) int { return m.Size() + messageOverhead }

// size returns the bytes of memory that only d uses.
func (d *deferredMessages) size() int {
	return sizeOfDeferredQueue*len(d.bySet) + sizeOfDeferredPart*d.parts
}

// deferred returns the deferred messages of c, or nil.
func (c *conn) deferred() *deferredMessages {
	if c.aux == nil {
		return nil
	}
	return c.aux.deferred
}

// deferredOf returns the deferred messages of c from the subscriber set with index ref, or nil.
func (c *conn) deferredOf(ref uint32) *deferredQueue {
	if d := c.deferred(); d != nil {
		return d.bySet[ref]
	}
	return nil
}

// isLive reports whether c has been sent everything that was delivered to its subscription in the
// subscriber set with index ref.
func (c *conn) isLive(ref uint32) bool { return c.catchUpOf(ref) == nil && c.deferredOf(ref) == nil }

// lastingCopy returns the copy of the pass's current messages.
func (pass *fanoutPass) lastingCopy(now time.Duration) *deferredPass {
	if pass.deferred != nil {
		return pass.deferred
	}

	p := &deferredPass{fanoutPass: &fanoutPass{current: slices.Clone(pass.current), joins: pass.joins}, at: now}
	if pass.hasDeltas() {
		patches := &derivation{source: p.fanoutPass, hasDeltas: true, base: pass.derived.base}
		p.fanoutPass = &fanoutPass{current: p.current, derived: patches}
	}
	for _, m := range p.current {
		p.shared.Size += 2 * deferredSize(m) // The message is encoded too.
	}
	pass.deferred = p
	return p
}

// oldest returns the first message of q, which must not have ended.
func (q *deferredQueue) oldest() *message.Message { return q.parts[0].current[q.parts[0].next] }

func (q *deferredQueue) hasEnded() bool { return len(q.parts) == 0 }

// hasOne reports whether q holds exactly one message.
func (q *deferredQueue) hasOne() bool {
	return len(q.parts) == 1 && q.parts[0].next == len(q.parts[0].current)-1
}

// push appends a part to q, which is one of the queues of d.
func (d *deferredMessages) push(l *loop, q *deferredQueue, part deferredPart) {
	if q.hasEnded() {
		d.bySet[q.ref], d.turns = q, append(d.turns, q)
	}
	q.parts = append(q.parts, part)
	d.parts++
	l.memory.Ledger.Hold(&part.shared)

	for _, m := range part.current[part.next:] {
		d.bytes += deferredSize(m)
		if m.Stored() {
			q.stored++
		}
	}
}

// pop removes the oldest message from q, a queue of c, and returns it. The caller must update the
// memory accounting of c.
func (q *deferredQueue) pop(l *loop, c *conn) *message.Message {
	d, part, m := c.aux.deferred, &q.parts[0], q.oldest()
	d.bytes -= deferredSize(m)
	if m.Stored() {
		q.stored--
	}

	part.next++
	if part.next == len(part.current) {
		l.memory.Ledger.Release(&part.shared)
		q.parts[0], q.parts = deferredPart{}, q.parts[1:]
		d.parts--
	}
	if q.hasEnded() {
		delete(d.bySet, q.ref)
	}
	if len(d.bySet) == 0 {
		c.aux.deferred = nil
	}
	return m
}

// popAll is like pop for all messages of q, which may be nil.
func (q *deferredQueue) popAll(l *loop, c *conn) (messages []*message.Message) {
	for q != nil && !q.hasEnded() {
		messages = append(messages, q.pop(l, c))
	}
	return messages
}
