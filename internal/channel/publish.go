package channel

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// errLimit is the error of a push that needs an ID above the limit.
var errLimit = fmt.Errorf("%w: the mid limit could not be renewed", store.ErrUnavailable)

// errUnowned is the error of a push whose key has not been claimed.
var errUnowned = fmt.Errorf("%w: the node does not own the key", store.ErrUnavailable)

// errDoubt is the error of an unstored push that cannot get an ID below that of an earlier message
// whose append has an unknown outcome. A higher ID could make subscribers miss that message.
var errDoubt = fmt.Errorf("%w: the store does not say whether a message before it is stored", store.ErrUnavailable)

// pending is a push in progress.
type pending struct {
	call    *call
	push    *message.Push    // belongs to the caller, which must not modify it
	receipt *message.Receipt // points into call.receipts
	after   *pending         // previous push of the same call to the same key, or nil
	since   time.Time        // arrival time
	mid     int64            // message ID; 0 until it is assigned
	// the push is unstored and its ID is out of order, so only pattern subscribers get it
	unseen bool
	// the push is a duplicate of the message with the ID mid, and is acknowledged in queue order
	repeats bool
	fenced  int32 // how often the push was requeued, for example after ErrOrder
}

// Publish executes the pushes and returns one receipt for each, in order. It returns when every
// push has failed or has been emitted, which for a stored push implies that it is durable. Pushes
// to the same key are emitted in the given order. If one fails, the later pushes to that key are
// skipped.
//
// Publish first waits until the sinks have room (Admit), and then takes at most about twice
// store_timeout. It ignores ctx, so that the caller learns the outcome of every push.
func (h *Hub) Publish(ctx context.Context, pushes []message.Push) []message.Receipt {
	h.Admit()
	c := newCall(&h.Stats, len(pushes), 0, nil)
	h.Flush(h.start(c, pushes))
	if !c.started() {
		c.late.Wait()
	}
	return c.receipts
}

// Start is like Publish, but for an event loop, which must not block. The argument from is the
// loop's own sink.
//
// If all pushes complete at once, Start returns the receipts and never calls the function done.
// Otherwise Start returns nil. It later calls done once with the receipts, and then flushes the
// loop's sink. done may run on any goroutine, even before Start returns, and with a lock held. It
// must neither block nor call the hub.
//
// The caller must check Crowded before Start. After one or more calls, it must pass the returned
// SinkSet to Flush; storing begins only then. The pushes must not be modified until the receipts
// arrive.
func (h *Hub) Start(from SinkID, pushes []message.Push, done func([]message.Receipt)) (receipts []message.Receipt, posted SinkSet) {
	c := newCall(&h.Stats, len(pushes), 1<<from, done)
	posted = h.start(c, pushes)
	if !c.started() {
		return nil, posted
	}
	return c.receipts, posted
}

// start emits or queues each of the pushes.
func (h *Hub) start(c *call, pushes []message.Push) (posted SinkSet) {
	var before map[string]*pending
	if len(pushes) > 1 {
		before = make(map[string]*pending, len(pushes))
	}
	for i := range pushes {
		p := &c.pending[i]
		*p = pending{call: c, push: &pushes[i], receipt: &c.receipts[i], after: before[pushes[i].Key]}
		posted |= h.startOne(p)
		if before != nil {
			before[p.push.Key] = p
		}
	}
	if c.storing {
		posted |= toStore
	}
	return posted
}

// startOne emits p if that is possible at once, and otherwise queues it.
func (h *Hub) startOne(p *pending) (touched SinkSet) {
	if err := h.limits.check(p.push); err != nil {
		p.fail(err)
		return 0
	}
	hash := h.table.hash(p.push.Key)
	b := h.table.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.skipped() {
		return 0
	}
	now := h.clock.now()
	b.busy.count(hash, p.push.Key, now)
	c := b.find(hash, p.push.Key)
	atOnce := p.push.Expire == 0 && !h.clock.late(now)
	switch {
	case atOnce && unheard(c) && h.clock.mintUnseen(b, p, now):
		touched = h.emitter.releaseUnseen(p)
	case atOnce && c != nil && c.idle() && c.state.minting() && h.clock.mint(b, c.newest(), p, now) == nil:
		touched = h.emitter.releaseLive(c, p)
	default:
		c = b.open(hash, p.push.Key)
		h.enqueue(place{c, hash, b}, p, now)
		b.forget(hash, c) // c is unused if enqueue failed because the node is stopping
	}
	return touched
}

func (l *limits) check(p *message.Push) error {
	if err := message.CheckKey(p.Key, int(l.maxKey.Load())); err != nil {
		return err
	}
	if p.Mids != (message.Span{}) && p.Expire == 0 {
		return fmt.Errorf("%w: only what is stored may have one of its own", message.ErrMid)
	}
	if len(p.IdemKey) > 0 {
		if err := checkIdemKey(p); err != nil {
			return err
		}
	}
	if most := l.maxBytes.Load(); int64(len(p.Payload)) > most {
		return fmt.Errorf("%w: %d bytes, max_message_bytes is %d", message.ErrTooLarge, len(p.Payload), most)
	}
	return nil
}

// enqueue adds p to the channel's queue, and schedules the channel for an appender or a loader. The
// bucket is locked.
func (h *Hub) enqueue(at place, p *pending, now time.Time) {
	c := at.channel
	p.since = now
	x := c.more()
	x.queue = append(x.queue, p)
	if c.state&scheduled == 0 {
		next := &h.loader.queue
		if h.ready(at, now) {
			next = &h.appender.queue
		}
		p.call.storing = true
		if !next.put(c) {
			x.queue = nil // p was the only push
			c.tidy()
			p.fail(fmt.Errorf("%w: the node is stopping", store.ErrUnavailable))
			return
		}
		c.state |= scheduled
	}
}

// ready reports whether the channel's pushes can get IDs without a store call. The bucket is
// locked.
func (h *Hub) ready(at place, now time.Time) bool {
	c := at.channel
	return (c.state.minting() || h.appender.canAppendUnclaimed(h, c)) && h.clock.reaches(now, at.mostMid(now))
}

// unheard reports whether c is nil, or has neither subscribers nor work in progress. An unstored
// push then needs no channel.
func unheard(c *Channel) bool { return c == nil || c.idle() && c.subscribers() == 0 }

// releaseUnseen emits an unstored message to pattern subscribers only. Any subscribers of the key
// itself arrived after the message. Prev is not set, because pattern subscribers do not resume. The
// bucket is locked.
func (e *emitter) releaseUnseen(p *pending) (touched SinkSet) {
	subscribers := 0
	if e.patterns.matches(p.push.Key) {
		m := &message.Message{Key: p.push.Key, Mid: p.mid, GID: p.push.GID, Form: p.push.Form, Text: p.push.Text, Payload: p.push.Payload}
		touched, subscribers = e.postPatterns(m)
	}
	p.done(p.mid, false, subscribers)
	return touched
}

// releaseLive emits an unstored message that has its ID, and acknowledges the push. The bucket is
// locked.
func (e *emitter) releaseLive(c *Channel, p *pending) (touched SinkSet) {
	if p.skipped() {
		return 0
	}
	if p.unseen || c.subscribers() == 0 {
		return e.releaseUnseen(p)
	}
	if c.state&loaded == 0 {
		e.stats.Unresolved.Add(1) // the store cannot be read, but the message is still delivered
	}
	m := &message.Message{Key: p.push.Key, Mid: p.mid, Prev: c.stored, GID: p.push.GID, Form: p.push.Form, Text: p.push.Text, Payload: p.push.Payload}
	touched, subscribers := e.release(c, m)
	p.done(m.Mid, false, subscribers)
	return touched
}

// release emits m, which was pushed on this node, to the subscribers of its key and of matching
// patterns, and returns their number. The bucket is locked.
func (e *emitter) release(c *Channel, m *message.Message) (touched SinkSet, subscribers int) {
	touched, released := e.releaseFound(c, m)
	if !released {
		return 0, 0
	}
	posted, more := e.postPatterns(m)
	return touched | posted, c.receivers() + more
}

// releaseFound emits m to the subscribers of its key, and reports whether it did. It skips a
// message whose ID is not above the high-water mark. It does not post to pattern subscribers: if m
// comes from the key's owner or from the store, the node that accepted the push has already done
// so. The bucket is locked.
func (e *emitter) releaseFound(c *Channel, m *message.Message) (touched SinkSet, released bool) {
	if m.Stored() {
		c.stored = max(c.stored, m.Mid)
	}
	if m.Mid <= c.released {
		e.stats.Late.Add(1)
		return 0, false
	}
	c.released = m.Mid
	c.state |= used
	c.each(func(s slot) {
		e.sinks[s.sink].Post(c, s.ref, m)
		touched.add(s.sink)
	})
	return touched, true
}

// skipped reports whether the previous push of the same call and key has failed. If so, it fails p
// with message.ErrSkipped.
func (p *pending) skipped() bool {
	if p.after == nil || p.after.receipt.Err == nil {
		return false
	}
	p.fail(message.ErrSkipped)
	return true
}

func (p *pending) fail(err error) {
	p.receipt.Err = err
	p.call.answered()
}

func (p *pending) done(mid int64, stored bool, subscribers int) {
	*p.receipt = message.Receipt{Mid: mid, Stored: stored, Subscribers: subscribers}
	p.call.answered()
}

// An emitter posts messages to the sinks that have subscribers of their key or of a matching
// pattern.
type emitter struct {
	sinks    []Sink // set by Attach, before Run
	patterns patterns
	stats    *Stats
}

// limits contains the settings that may be reloaded while the hub runs.
type limits struct {
	maxKey   atomic.Int64 // max_key_bytes
	maxBytes atomic.Int64 // max_message_bytes
	maxSubs  atomic.Int64 // max_subscribers_per_key; 0 means no limit
}
