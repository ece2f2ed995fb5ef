package channel

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// errIDLimit is the error of a push that needs an ID above the limit.
var errIDLimit = fmt.Errorf("%w: the mid limit could not be renewed", store.ErrUnavailable)

// errNotClaimed is the error of a push whose key has not been claimed.
var errNotClaimed = fmt.Errorf("%w: the node does not own the key", store.ErrUnavailable)

// errNoIDBelowUnknown is the error of an unstored push that cannot get an ID below that of an
// earlier message whose append has an unknown outcome. A higher ID could make subscribers miss that
// message.
var errNoIDBelowUnknown = fmt.Errorf("%w: the store does not say whether a message before it is stored", store.ErrUnavailable)

// pendingPush is a push in progress.
type pendingPush struct {
	call     *call
	push     *message.Push    // belongs to the caller, which must not modify it
	receipt  *message.Receipt // points into call.receipts
	previous *pendingPush     // previous push of the same call to the same key, or nil
	arrived  time.Time        // arrival time
	id       int64            // message ID; 0 until it is assigned
	// the push is unstored and its ID is out of order, so only pattern subscribers get it
	isForPatternsOnly bool
	// the push is a duplicate of the message with the ID mid, and is acknowledged in queue order
	isDuplicate bool
	requeues    int32 // how often the push was requeued, for example after ErrOrder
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
	h.Flush(h.startPushes(c, pushes))
	if !c.finishStarting() {
		c.finished.Wait()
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
	posted = h.startPushes(c, pushes)
	if !c.finishStarting() {
		return nil, posted
	}
	return c.receipts, posted
}

// startPushes emits or queues each of the pushes.
func (h *Hub) startPushes(c *call, pushes []message.Push) (posted SinkSet) {
	var lastOfKey map[string]*pendingPush
	if len(pushes) > 1 {
		lastOfKey = make(map[string]*pendingPush, len(pushes))
	}
	for i := range pushes {
		p := &c.pending[i]
		*p = pendingPush{call: c, push: &pushes[i], receipt: &c.receipts[i], previous: lastOfKey[pushes[i].Key]}
		posted |= h.startPush(p)
		if lastOfKey != nil {
			lastOfKey[p.push.Key] = p
		}
	}
	if c.hasQueued {
		posted |= pushesWaiting
	}
	return posted
}

// startPush emits p if that is possible at once, and otherwise queues it.
func (h *Hub) startPush(p *pendingPush) (touched SinkSet) {
	if err := h.limits.checkPush(p.push); err != nil {
		p.fail(err)
		return 0
	}
	hash := h.table.hash(p.push.Key)
	b := h.table.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.failIfSkipped() {
		return 0
	}
	now := h.clock.now()
	b.pushCounts.count(hash, p.push.Key, now)
	c := b.find(hash, p.push.Key)
	isImmediate := p.push.Expire == 0 && !h.clock.isLimitStale(now)
	switch {
	case isImmediate && needsNoChannel(c) && h.clock.assignWithoutSubscribers(b, p, now):
		touched = h.emitter.emitToPatterns(p)
	case isImmediate && c != nil && c.isIdle() && c.state.canAssignIDs() && h.clock.assign(b, c.newestID(), p, now) == nil:
		touched = h.emitter.emitUnstored(c, p)
	default:
		c = b.open(hash, p.push.Key)
		h.enqueue(location{c, hash, b}, p, now)
		b.releaseIfUnused(hash, c) // c is unused if enqueue failed because the node is stopping
	}
	return touched
}

func (l *limits) checkPush(p *message.Push) error {
	if err := message.CheckKey(p.Key, int(l.maxKeyBytes.Load())); err != nil {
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
	if limit := l.maxMessageBytes.Load(); int64(len(p.Payload)) > limit {
		return fmt.Errorf("%w: %d bytes, max_message_bytes is %d", message.ErrTooLarge, len(p.Payload), limit)
	}
	return nil
}

// enqueue adds p to the channel's queue, and schedules the channel for an appender or a loader. The
// bucket is locked.
func (h *Hub) enqueue(at location, p *pendingPush, now time.Time) {
	c := at.channel
	p.arrived = now
	x := c.ensureExtra()
	x.queue = append(x.queue, p)
	if c.state&scheduled == 0 {
		next := &h.loader.queue
		if h.canAssignIDs(at, now) {
			next = &h.appender.queue
		}
		p.call.hasQueued = true
		if !next.put(c) {
			x.queue = nil // p was the only push
			c.freeExtraIfEmpty()
			p.fail(fmt.Errorf("%w: the node is stopping", store.ErrUnavailable))
			return
		}
		c.state |= scheduled
	}
}

// canAssignIDs reports whether the channel's pushes can get IDs without a store call. The bucket is
// locked.
func (h *Hub) canAssignIDs(at location, now time.Time) bool {
	c := at.channel
	return (c.state.canAssignIDs() || h.appender.canAppendUnclaimed(h, c)) && h.clock.isWithinLimit(now, at.requiredLimit(now))
}

// needsNoChannel reports whether c is nil, or has neither subscribers nor work in progress. An
// unstored push then needs no channel.
func needsNoChannel(c *Channel) bool { return c == nil || c.isIdle() && c.receivers() == 0 }

// emitToPatterns emits an unstored message to pattern subscribers only. Any subscribers of the key
// itself arrived after the message. Prev is not set, because pattern subscribers do not resume. The
// bucket is locked.
func (e *emitter) emitToPatterns(p *pendingPush) (touched SinkSet) {
	subscribers := 0
	if e.patterns.matches(p.push.Key) {
		m := &message.Message{Key: p.push.Key, Mid: p.id, GID: p.push.GID, Form: p.push.Form, Text: p.push.Text, Payload: p.push.Payload}
		touched, subscribers = e.postPatterns(m)
	}
	p.acknowledge(p.id, false, subscribers)
	return touched
}

// emitUnstored emits an unstored message that has its ID, and acknowledges the push. The bucket is
// locked.
func (e *emitter) emitUnstored(c *Channel, p *pendingPush) (touched SinkSet) {
	if p.failIfSkipped() {
		return 0
	}
	if p.isForPatternsOnly || c.receivers() == 0 {
		return e.emitToPatterns(p)
	}
	if c.state&loaded == 0 {
		e.stats.Unresolved.Add(1) // the store cannot be read, but the message is still delivered
	}
	m := &message.Message{Key: p.push.Key, Mid: p.id, Prev: c.lastStored, GID: p.push.GID, Form: p.push.Form, Text: p.push.Text, Payload: p.push.Payload}
	touched, subscribers := e.emit(c, m)
	p.acknowledge(m.Mid, false, subscribers)
	return touched
}

// emit emits m, which was pushed on this node, to the subscribers of its key and of matching
// patterns, and returns their number. The bucket is locked.
func (e *emitter) emit(c *Channel, m *message.Message) (touched SinkSet, subscribers int) {
	touched, emitted := e.emitToKey(c, m)
	if !emitted {
		return 0, 0
	}
	posted, more := e.postPatterns(m)
	return touched | posted, c.allSubscribers() + more
}

// emitToKey emits m to the subscribers of its key, and reports whether it did. It skips a
// message whose ID is not above the high-water mark. It does not post to pattern subscribers: if m
// comes from the key's owner or from the store, the node that accepted the push has already done
// so. The bucket is locked.
func (e *emitter) emitToKey(c *Channel, m *message.Message) (touched SinkSet, emitted bool) {
	if m.Stored() {
		c.lastStored = max(c.lastStored, m.Mid)
	}
	if m.Mid <= c.highWater {
		e.stats.Late.Add(1)
		return 0, false
	}
	c.highWater = m.Mid
	c.state |= hasEmitted
	c.eachSlot(func(s slot) {
		e.sinks[s.sink].Post(c, s.ref, m)
		touched.add(s.sink)
	})
	return touched, true
}

// failIfSkipped reports whether the previous push of the same call and key has failed. If so, it
// fails p with message.ErrSkipped.
func (p *pendingPush) failIfSkipped() bool {
	if p.previous == nil || p.previous.receipt.Err == nil {
		return false
	}
	p.fail(message.ErrSkipped)
	return true
}

func (p *pendingPush) fail(err error) {
	p.receipt.Err = err
	p.call.completeOne()
}

func (p *pendingPush) acknowledge(id int64, stored bool, subscribers int) {
	*p.receipt = message.Receipt{Mid: id, Stored: stored, Subscribers: subscribers}
	p.call.completeOne()
}

// An emitter posts messages to the sinks that have subscribers of their key or of a matching
// pattern.
type emitter struct {
	sinks    []Sink // set by Attach, before Run
	patterns patternSet
	stats    *Stats
}

// limits contains the settings that may be reloaded while the hub runs.
type limits struct {
	maxKeyBytes     atomic.Int64 // max_key_bytes
	maxMessageBytes atomic.Int64 // max_message_bytes
	maxSubscribers  atomic.Int64 // max_subscribers_per_key; 0 means no limit
}
