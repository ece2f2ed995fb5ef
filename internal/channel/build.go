package channel

import (
	"errors"
	"fmt"
	"math"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// build moves pushes from the queue of w's channel into b and assigns their IDs in order. Unstored
// messages that come before the first stored one need not wait for the append, so build emits them
// immediately.
func (a *appender) build(h *Hub, b *batch, w *work) (touched SinkSet) {
	w.bucket.mu.Lock()
	defer w.bucket.mu.Unlock()
	w.unclaimed = a.canAppendUnclaimed(h, w.channel)
	w.takePushes(b)
	touched = a.buildEntries(h, b, w)
	if w.unclaimed = w.unclaimed && len(w.entries) > 0; w.unclaimed {
		w.entries[0].Prev = store.AnyPrev
		w.channel.state |= unclaimed
	}
	return touched
}

// takePushes moves pushes from the channel's queue to w until the batch is full. It may take none;
// the rest waits for the next batch.
func (w *work) takePushes(b *batch) {
	x := w.channel.extra
	n := 0
	for n < len(x.queue) && b.bytes < maxBatchBytes {
		b.bytes += len(x.queue[n].push.Payload)
		n++
	}
	w.pushes = x.queue[:n:n]
	if x.queue = x.queue[n:]; len(x.queue) == 0 {
		x.queue = nil
	}
}

// buildEntries assigns IDs to the pushes of w, and adds an entry to b for each push to be stored.
// Unstored pushes that come before the first entry are emitted immediately. These pushes, and those
// that fail, are removed from w.
//
// A push goes back into the channel's queue, together with all later pushes, if the key must be
// claimed first, or if the push is unstored and needs a higher ID limit.
func (a *appender) buildEntries(h *Hub, b *batch, w *work) (touched SinkSet) {
	now := h.clock.now() // not earlier than the arrival of any push in w
	w.channel.trustStore()
	first, prev, newest := len(b.entries), w.channel.stored, w.channel.newest()
	kept, overtaken := w.pushes[:0], 0
	for i, p := range w.pushes {
		if p.repeats {
			if len(b.entries) > first {
				kept = append(kept, p)
			} else {
				p.answerDuplicate()
				touched |= p.call.from
			}
			continue
		}
		if p.push.Expire > 0 && !a.storable(h, w.channel, p, now) {
			touched |= p.call.from
			continue
		}
		err := h.clock.mintNext(w, newest, p, now)
		if (errors.Is(err, errLimit) && p.push.Expire == 0 || errors.Is(err, errUnowned)) && p.fenced < maxFenced {
			w.requeue(w.pushes[i:])
			break
		}
		if p.push.Expire > 0 || w.channel.subscribers() > 0 {
			newest = max(newest, p.mid)
		}
		if err == nil && p.push.Mids != (message.Span{}) {
			overtake(kept[overtaken:], p.mid)
			overtaken = len(kept)
		}
		switch {
		case err != nil:
			p.fail(err)
			touched |= p.call.from
		case p.push.Expire > 0:
			b.add(p, prev, h.clock.owner())
			kept, prev = append(kept, p), p.mid
		case len(b.entries) > first:
			kept = append(kept, p)
		default:
			touched |= h.emitter.releaseLive(w.channel, p) | p.call.from
		}
	}
	w.pushes = kept
	w.entries = b.entries[first:len(b.entries):len(b.entries)]
	return touched
}

// mintNext assigns an ID to p. newest is the key's highest ID, including those already assigned in
// w.
func (k *clock) mintNext(w *work, newest int64, p *pending, now time.Time) error {
	if p.push.Expire == 0 {
		return k.mintLive(w.bucket, w.channel, newest, p, now)
	}
	if w.channel.state&unowned != 0 && !w.unclaimed {
		return errUnowned
	}
	return k.mintOwned(w.bucket, w.channel, newest, p, now)
}

// add appends an entry for p, which must have its ID.
func (b *batch) add(p *pending, prev int64, owner *store.Owner) {
	b.entries = append(b.entries, store.Entry{
		IdemKey: p.push.IdemKey, Trim: p.push.Trim, Owner: owner,
		Message: message.Message{
			Key: p.push.Key, Mid: p.mid, Prev: prev, GID: p.push.GID, Expires: p.expires(), Form: p.push.Form, Text: p.push.Text, Payload: p.push.Payload,
		},
	})
	if p.since.Before(b.since) {
		b.since = p.since
	}
}

// storable reports whether p may be appended now. If not, it fails p.
func (a *appender) storable(h *Hub, c *Channel, p *pending, now time.Time) bool {
	switch {
	case p.skipped():
		return false
	// An unowned key passes this check: it is either appended to without a claim, or loaded first.
	case c.state&(loaded|unowned) == 0:
		p.fail(fmt.Errorf("%w: the key's last message could not be read", store.ErrUnavailable))
		return false
	case now.Sub(p.since) > h.cfg.StoreTimeout-h.cfg.StoreTimeout/appendShare:
		p.fail(fmt.Errorf("%w: waited too long for its turn, store_timeout is %v", store.ErrUnavailable, h.cfg.StoreTimeout))
		return false
	}
	return true
}

// expires returns the expiry time of p's message, counted from the arrival of the push.
func (p *pending) expires() time.Time {
	if p.push.Expire == math.MaxInt64 {
		return message.Never
	}
	return p.since.Add(p.push.Expire)
}
