package channel

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// settle emits the messages of w that were stored, and the unstored ones between them, in order. It
// fails the pushes that were not stored, and lets the rest wait for the next append. If conflict is
// true, another node has appended to the key, and the caller must call resolveConflict.
func (a *appender) settle(h *Hub, w *work) (touched SinkSet, conflict bool) {
	w.bucket.mu.Lock()
	defer w.bucket.mu.Unlock()
	if w.unclaimed {
		a.endUnclaimed(h, w)
	}
	touched, conflict = a.settlePushes(h, w)
	// An append made without claiming the key needs no resolveConflict. Its pushes go to a loader
	// instead, which claims the key and reads the other node's messages.
	if conflict && !w.unclaimed {
		return touched, true
	}
	return touched | h.reschedule(w.place), false
}

// resolveConflict emits the messages that another node has stored for the channel's key, and then
// lets the waiting pushes go on.
func (a *appender) resolveConflict(h *Hub, at place) {
	h.Stats.Fenced.Add(1)
	ctx, cancel := h.loader.untilTimeout(h, at)
	defer cancel()
	at.bucket.mu.Lock()
	from, final := at.channel.stored, h.loader.final(h, at.channel, nil)
	at.bucket.mu.Unlock()
	_ = h.loader.catchUp(h, ctx, at, from, final) // if this fails, the next append has the same conflict
	at.bucket.mu.Lock()
	touched := h.reschedule(at)
	at.bucket.mu.Unlock()
	h.Flush(touched)
}

// reschedule passes the channel to a loader or an appender if it has more work, and otherwise frees
// it. The bucket is locked.
func (h *Hub) reschedule(at place) (touched SinkSet) {
	c := at.channel
	if c.state.certain() {
		touched = h.releaseFirst(at, nil)
	}
	switch {
	case !c.waits() && c.state&behind != 0 && c.listeners() > 0 && h.loader.queue.put(c):
		h.loader.queue.wake()
	case !c.waits():
		touched |= h.free(at)
	case !h.ready(at, h.clock.now()) && h.loader.queue.put(c):
		h.loader.queue.wake()
	default:
		h.appender.queue.again(c)
	}
	return touched
}

// free ends the work of a loader or an appender on a channel that has no waiting pushes, and clears
// the channel's scheduled bit. It emits the messages that were held back, and schedules a retry if
// the store still has to be read. The bucket is locked.
func (h *Hub) free(at place) (touched SinkSet) {
	c := at.channel
	c.state &^= scheduled
	if c.state&behind == 0 {
		touched = h.emitter.releaseHeld(c, math.MaxInt64)
	}
	if c.state&(behind|doubtful) != 0 {
		h.loader.lookLater(h, c)
	}
	c.tidy()
	at.bucket.forget(at.hash, c)
	return touched
}

// settlePushes applies the results of the append to the pushes of w, in order. The result fenced
// reports whether another node has appended to the key; the pushes from that point on are then
// requeued. Pushes that follow a duplicate are requeued, too. So are unstored pushes that follow a
// message with an unknown outcome, because that message must be emitted first if it turns out to be
// stored.
func (a *appender) settlePushes(h *Hub, w *work) (touched SinkSet, fenced bool) {
	var broken error    // error of the first failed entry, on which the later entries depend
	repeated := false   // an entry was a duplicate, so the later entries have a wrong prev
	var back []*pending // unstored pushes to requeue ahead of all others
	defer func() { w.requeue(back) }()
	for i, p := range w.pushes {
		touched |= p.call.from
		if p.push.Expire == 0 {
			if w.channel.doubt() > 0 { // an earlier message still has an unknown outcome
				back = append(back, p)
			} else {
				touched |= h.emitter.releaseLive(w.channel, p)
			}
			continue
		}
		if p.repeats {
			p.answerDuplicate()
			continue
		}
		e, err := w.nextResult()
		first := duplicateOf(err)
		switch {
		case err == nil:
			touched |= a.settleStored(h, w, p, e)
		case first > w.channel.stored && broken == nil && p.fenced < maxFenced:
			// The push is a duplicate of a message that this channel has not seen. Emit that
			// message before acknowledging the push.
			w.requeueFrom(i, first)
			return touched, true
		case first > 0:
			p.repeatsAs(first)
			p.answerDuplicate()
			repeated = true
		case isOwned(err) && broken == nil && p.fenced < maxFenced:
			w.channel.state |= unowned
			w.requeueFrom(i, 0)
			return touched, false
		case errors.Is(err, store.ErrOrder) && broken == nil && repeated:
			w.requeueFrom(i, 0)
			return touched, false
		case errors.Is(err, store.ErrOrder) && broken == nil && p.fenced < maxFenced:
			w.requeueFrom(i, 0)
			return touched, true
		default:
			if isUnknown(err) {
				h.clock.doubt(e.Owner)
			}
			broken = w.channel.settleFailed(p, err, broken)
		}
	}
	return touched, false
}

// nextResult removes the next entry and its result from w.
func (w *work) nextResult() (e *store.Entry, err error) {
	e, err = &w.entries[0], w.results[0]
	w.entries, w.results = w.entries[1:], w.results[1:]
	return e, err
}

// settleStored emits a message that was stored, and acknowledges its push.
func (a *appender) settleStored(h *Hub, w *work, p *pending, e *store.Entry) (touched SinkSet) {
	c := w.channel
	switch {
	case h.cfg.Owns == nil:
	case h.elsewhere(c.key):
		h.relays.strays.add(c.key)
	default:
		h.relays.recent.add(c.key, p.since)
	}
	if w.emitsLater {
		p.done(e.Mid, true, c.receivers())
		return 0
	}
	m := &e.Message
	if c.listeners() > 0 || h.emitter.patterns.matches(c.key) {
		posted := e.Message // copy, because the batch reuses its entries
		m = &posted
	}
	touched, subscribers := h.emitter.release(c, m)
	p.done(m.Mid, true, subscribers)
	return touched
}

// settleFailed fails a push whose entry failed with err. The argument broken is the error of the
// key's first failed entry in this append, or nil if no earlier entry failed. settleFailed returns
// the value to pass as broken for the next entry.
func (c *Channel) settleFailed(p *pending, err, broken error) error {
	maybe := errors.Is(err, store.ErrUnknown)
	err = firstError(err, broken)
	c.failStored(p, err, maybe)
	return cmp.Or(broken, err)
}

// firstError returns the error to report for an entry that failed with err. If the entry failed
// only because an earlier entry did, the result is the earlier entry's error, which is passed as
// broken.
func firstError(err, broken error) error {
	if errors.Is(err, store.ErrOrder) && broken != nil {
		return broken
	}
	if errors.Is(err, store.ErrOrder) {
		return fmt.Errorf("%w: another node keeps appending to this key", store.ErrUnavailable)
	}
	return err
}

// fallIntoDoubt records that the message mid may or may not be stored. The bucket is locked.
func (c *Channel) fallIntoDoubt(mid int64) {
	x := c.more()
	if c.doubt() == 0 {
		x.doubt = message.Span{First: mid, Last: mid}
	}
	x.doubt.First, x.doubt.Last = min(x.doubt.First, mid), max(x.doubt.Last, mid)
	c.state |= doubtful
}

// doubt returns a lower bound for the IDs of messages whose append has an unknown outcome. Only IDs
// above the key's newest known ID count. It returns 0 if there are none.
func (c *Channel) doubt() int64 {
	if c.state&doubtful == 0 || c.extra.doubt.Last <= c.newest() {
		return 0
	}
	return max(c.extra.doubt.First, c.newest()+1)
}

// failStored fails a stored push with err. The argument maybe means that the message may be in the
// store. The push is then never reported as skipped, even if an earlier push failed.
func (c *Channel) failStored(p *pending, err error, maybe bool) {
	if errors.Is(err, store.ErrUnknown) {
		c.fallIntoDoubt(p.mid)
		if c.state&relayed != 0 {
			c.state |= behind
		}
	}
	if maybe || !p.skipped() {
		p.fail(err)
	}
}

// requeue puts pushes back at the front of the channel's queue and clears their IDs.
func (w *work) requeue(pushes []*pending) {
	if len(pushes) == 0 {
		return
	}
	for _, p := range pushes {
		p.fenced++
		if !p.repeats {
			p.mid = 0
		}
	}
	x := w.channel.more()
	x.queue = slices.Concat(pushes, x.queue)
}
