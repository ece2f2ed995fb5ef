package channel

import (
	"context"
	"math"

	"gopush/internal/message"
)

// pageBytes is how many bytes of payload are read from the store at a time for one reader.
const pageBytes = 64 << 10

// pageMessages is the most messages on a Page. A small message needs more memory than its payload.
const pageMessages = 1024

// Page is a piece of what a resuming subscriber missed.
type Page struct {
	Messages []message.Message // oldest first
	Upto     int64             // all messages up to this mid had been released, and nothing above is on the page
	Last     bool              // what is stored up to Upto is on this page or on one before
	Gap      bool              // messages after the position asked for are gone
	From     int64             // with Gap: the first mid that can still be had, else the key's last mid
	Since    int64             // the key's Info.Since; it grows when the store loses the key's record
}

// Resume reads the stored messages of key after mid, a page of them. Whoever subscribed
// before and reads on from the last message of each page until one is Last has, with
// what was posted meanwhile, seen everything: package comment, "Resume".
// first tells that mid is what the device came with, so that it may be older than any record.
func (h *Hub) Resume(ctx context.Context, key string, mid int64, first bool) (Page, error) {
	if h.elsewhere(key) {
		if err := h.Load(ctx, key); err != nil {
			return Page{}, err
		}
	}
	upto, last, since, err := h.standing(ctx, key)
	if err != nil {
		return Page{}, err
	}
	if last <= mid {
		upto = last // nothing was missed; what was stored since is not looked for
	}
	var found []message.Message
	if upto > mid {
		if found, err = h.cfg.Store.Range(ctx, key, mid+1, upto, false, pageMessages, pageBytes); err != nil {
			return Page{}, err
		}
	}
	return h.finishPage(ctx, key, mid, last, first, newPage(found, mid, upto, last, since))
}

// newPage returns the page of the messages that were found after mid and up to upto. The last
// stored message that is not above upto has the ID last.
func newPage(found []message.Message, mid, upto, last, since int64) Page {
	p := Page{Messages: found, Upto: upto, Last: len(found) == 0 || found[len(found)-1].Mid >= last, From: last, Since: since}
	if len(found) > 0 {
		p.From = found[0].Mid
	} else {
		p.Gap = last > mid
	}
	return p
}

// finishPage looks for the gaps that only a first page can show, and counts the page.
func (h *Hub) finishPage(ctx context.Context, key string, mid, last int64, first bool, p Page) (_ Page, err error) {
	if first {
		h.Stats.Resumes.Add(1)
		err = h.findGap(ctx, key, mid, last, p.Since, &p)
	}
	if p.Gap {
		h.Stats.Gaps.Add(1)
	}
	return p, err
}

// released returns a mid up to which all messages of key have been posted to those who had
// subscribed, and the last stored mid that is not above it. What an append under way has made
// durable is above: live-only messages that belong before it are still to be posted.
// stored is the key's last mid as the store knew it a moment ago. known tells whether last is that; else the store
// has to be asked. The channel knows it from now on: what the store has beside it later those who resumed have missed.
func (h *Hub) released(key string, stored int64) (upto, last int64, known bool) {
	hash := h.hash(key)
	b := h.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	c := b.find(hash, key)
	switch {
	case c == nil:
		return max(stored, b.last), stored, true
	case c.state&placed != 0 || c.state&(scheduled|loaded) == scheduled|loaded:
		return c.released, min(c.stored, c.released), c.state&loaded != 0
	case c.state&loaded != 0: // what it knows may be newer than the answer of the store
		stored = max(stored, c.stored)
	case c.state&unclaimed != 0 && stored > c.released: // it may be the append's own message
		return c.released, 0, false
	case c.state&behind == 0 && (h.cfg.Owns == nil || stored <= c.released):
		c.know(stored)
	}
	return max(stored, c.released), stored, true // below b.last an explicit mid may still be given
}

// standing returns what released does, with all that the store has to be asked for, and since when it knows the key.
func (h *Hub) standing(ctx context.Context, key string) (upto, last, since int64, err error) {
	for {
		info, err := h.confirmedInfo(ctx, key)
		if err != nil {
			return 0, 0, 0, err
		}
		upto, last, known := h.released(key, info.Last)
		if !known && h.awaitUnclaimed(ctx, key) {
			continue
		}
		if !known {
			if last, known, err = h.lastUpto(ctx, key, upto); known && !h.noteLast(key, upto, last) {
				continue
			}
		}
		if err != nil || known || h.tear(key, upto) {
			return upto, last, info.Since, err
		}
	}
}

// lastUpto returns the mid of the last stored message of key that is not above upto, also of one that is gone. known is false if the first one
// above is gone, too: it alone could tell. The store is asked anew where the key stands: what it said before upto was known may be less.
func (h *Hub) lastUpto(ctx context.Context, key string, upto int64) (last int64, known bool, err error) {
	info, err := h.info(ctx, key)
	if err != nil || info.Last <= upto {
		return info.Last, err == nil, err
	}
	above, err := h.cfg.Store.Range(ctx, key, upto+1, math.MaxInt64, false, 1, 0)
	if err != nil || len(above) == 0 || above[0].Prev > upto {
		return 0, false, err
	}
	return above[0].Prev, true, nil
}

// noteLast has the channel know that last is the last stored mid that is not above upto, as released does where it was given that. It returns false if more
// became known meanwhile.
func (h *Hub) noteLast(key string, upto, last int64) bool {
	at := h.lock(key)
	defer at.bucket.mu.Unlock()
	c := at.bucket.find(at.hash, key)
	if c == nil || c.released != upto || c.state&loaded != 0 {
		return c == nil
	}
	c.stored = last
	c.state |= loaded
	return true
}

// tear has those who listen to key closed before anything is posted that was stored above upto, up to where all was released: the first such message is
// gone. They resume when more is known. It returns false if more was released meanwhile.
func (h *Hub) tear(key string, upto int64) bool {
	at := h.lock(key)
	c := at.bucket.find(at.hash, key)
	torn := c != nil && c.released == upto && c.state&relayed != 0
	if torn {
		h.fallBehind(c)
	}
	at.bucket.mu.Unlock()
	h.loading.wake()
	return torn
}

// findGap completes the first page: has anything after mid gone, at either end? (What is gone
// in the middle shows in the messages' prev.) last and since are what is known of the key.
func (h *Hub) findGap(ctx context.Context, key string, mid, last, since int64, p *Page) error {
	switch {
	case mid > 0 && mid < since && mid != last:
		p.Gap = true
	case len(p.Messages) > 0 && p.Messages[0].Prev > mid:
		p.Gap = true
	case !p.Last:
		newest, err := h.cfg.Store.Range(ctx, key, mid+1, p.Upto, true, 1, 0)
		if err != nil {
			return err
		}
		p.Gap = len(newest) == 0 || newest[0].Mid < last
		p.Last = len(newest) == 0 || newest[0].Mid <= p.Messages[len(p.Messages)-1].Mid
	}
	return nil
}

// Position returns the mid of this moment, in no key: all that is pushed from now on is above it,
// so that a device without a position of its own can begin there. A node of a cluster that was not pushed to for a while tells the time all
// the same, as others are pushed to; but where the store is away their mids may have fallen behind the clock.
func (h *Hub) Position() int64 {
	now := h.clock.now()
	position := h.clock.time(now)
	switch {
	case h.cfg.Owns == nil:
	case h.clock.late(now) && h.storeHealthy():
		position = message.MidAt(now)
	default:
		position = min(position, message.MidAt(now)) // others may not be in an epoch yet whose floor is ahead of the clock
	}
	return align(position) - message.MidStep
}

// SharedPosition is like Position, but returns an earlier position to allow for other nodes whose
// clocks are behind. That allowance never reaches back before the creation of the store, because a
// client that resumed from such a position would get a gap notice.
func (h *Hub) SharedPosition() int64 {
	moment := h.Moment()
	if s, ok := h.cfg.Store.(Dated); ok {
		moment = max(moment, s.Created())
	}
	return min(h.Position(), moment)
}

// Furthest returns a mid that no message has passed which is not stored and was given its mid here. Where mids have fallen behind the clock
// it is above Position by more than a step: some are in the reserve below the limit.
func (h *Hub) Furthest() int64 { return h.clock.furthest() }

func (h *Hub) storeHealthy() bool {
	s, tells := h.cfg.Store.(Health)
	return !tells || s.Healthy() == nil
}

// Range returns stored, unexpired messages of key, as Store.Range does.
func (h *Hub) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	return h.cfg.Store.Range(ctx, key, from, to, reverse, limit, maxBytes)
}

// Delete removes stored messages of key, as Store.Delete does: all when no mid is given.
func (h *Hub) Delete(ctx context.Context, key string, mids ...int64) (int, error) {
	return h.cfg.Store.Delete(ctx, key, mids...)
}

// Trim removes stored messages of key, as Store.Trim does.
func (h *Hub) Trim(ctx context.Context, key string, keep int, minMid int64) (int, error) {
	return h.cfg.Store.Trim(ctx, key, keep, minMid)
}

// DeleteKeys removes all that is stored of each of keys, as Store.DeleteKeys does.
func (h *Hub) DeleteKeys(ctx context.Context, keys []string) (existed int, err error) {
	return h.cfg.Store.DeleteKeys(ctx, keys)
}

// Keys lists keys that exist, as Store.Keys does.
func (h *Hub) Keys(ctx context.Context, prefix, cursor string, limit int) (keys []string, next string, err error) {
	return h.cfg.Store.Keys(ctx, prefix, cursor, limit)
}

// CountKeys returns how many keys exist, as Store.CountKeys does.
func (h *Hub) CountKeys(ctx context.Context) (int, error) { return h.cfg.Store.CountKeys(ctx) }

// Subscribers returns how many connections are subscribed to key.
func (h *Hub) Subscribers(key string) int {
	hash := h.hash(key)
	b := h.bucketOf(hash)
	b.mu.Lock()
	defer b.mu.Unlock()
	if c := b.find(hash, key); c != nil {
		return c.receivers()
	}
	return 0
}

// Subscribed returns at most limit keys (0: any number) that match pattern and somebody subscribes to, in no order. It
// looks at every channel of the node, a bucket at a time.
func (h *Hub) Subscribed(pattern string, limit int) (keys []string) {
	var some []string
	for i := range h.buckets {
		some = h.buckets[i].appendSubscribed(some[:0])
		for _, key := range some {
			if !message.Match(pattern, key) {
				continue
			}
			if keys = append(keys, key); len(keys) == limit {
				return keys
			}
		}
	}
	return keys
}

// Info returns what is known of key.
func (h *Hub) Info(ctx context.Context, key string) (message.KeyInfo, error) {
	info, err := h.info(ctx, key)
	return message.KeyInfo{
		Subscribers: h.Subscribers(key), Last: info.Last, Stored: info.Length, First: info.First, Added: info.Added, Exists: info.Exists,
	}, err
}
