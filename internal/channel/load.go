package channel

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"time"

	"gopush/internal/message"
)

// A loader takes channels of which the store has to be asked something before their pushes can have mids:
// what it knows of the key, the first time and when that is in doubt, whether this node owns it, or to move the mid limit. It
// releases the live-only pushes that no stored one stands before, so that they do not wait for what is stored of
// other keys, and hands the rest to the appender.

// maxSharedLoaders is how many channels are loaded from a shared store at the same time. Their
// calls are batched, so a loader costs a goroutine and, if it has to read messages, one page.
const maxSharedLoaders = 512

// runLoaders loads the channels that wait for it, until the hub is closed. It starts loaders when
// they are needed, so an idle node has none.
func (h *Hub) runLoaders() {
	most := max(2, runtime.GOMAXPROCS(0)) // a local store is limited by the CPU
	if h.clock.epoch != nil {
		most = maxSharedLoaders
	}
	var loaders sync.WaitGroup
	defer loaders.Wait()
	for slots := make(chan struct{}, most); ; {
		slots <- struct{}{}
		next := h.loading.take(nil, 1)
		if len(next) == 0 {
			return
		}
		loaders.Go(func() {
			for ; len(next) > 0; next = h.loading.takeNow(next, 1) {
				h.load(h.placeOf(next[0]))
			}
			<-slots
		})
	}
}

func (h *Hub) load(at place) {
	err := h.prepare(at)
	at.bucket.mu.Lock()
	touched := h.failUnowned(at.channel, err)
	touched |= h.releaseFirst(at, err)
	if at.channel.waits() {
		h.appending.again(at.channel)
	} else {
		touched |= h.free(at)
	}
	at.bucket.mu.Unlock()
	h.Flush(touched)
}

// place is a channel and where it is.
type place struct {
	channel *Channel
	hash    uint64
	bucket  *bucket
}

func (h *Hub) placeOf(c *Channel) place {
	hash := h.hash(c.key)
	return place{c, hash, h.bucketOf(hash)}
}

// prepare does what may block before mids are given: it has this node own the key, if anything is pushed to it; learns what the store knows of the
// channel, if that is not known yet or is in doubt; and moves the mid limit, if it is in the way. Or it fails: with errLimit, or since the key is not owned.
func (h *Hub) prepare(at place) (err error) {
	ctx, cancel := h.untilTimeout(at)
	defer cancel()
	at.bucket.mu.Lock()
	wants, needsOnlyIDs := at.channel.wantsOwner() || h.doubts(at.channel), h.canAppendUnclaimed(at.channel)
	at.bucket.mu.Unlock()
	if needsOnlyIDs {
		return h.reserveIDs(ctx, at)
	}
	var owner *Owner
	var last int64
	if wants {
		owner, last, err = h.ownFor(ctx, at)
	}
	at.bucket.mu.Lock()
	state, from, readsOn, final := at.channel.state, at.channel.stored, h.readsOn(at.channel), h.final(at.channel, owner)
	at.bucket.mu.Unlock()
	if !state.certain() && !readsOn {
		readsOn = h.learn(ctx, at, state, from, final)
	}
	unread := error(nil)
	if readsOn {
		unread = h.readOn(ctx, at, final) // what it did not see is looked for again
	}
	at.bucket.mu.Lock()
	switch {
	case owner == nil && !at.channel.wantsOwner():
		err = nil // the key is in doubt, and owned all the same
	case owner == nil:
	case unread != nil:
		err = errUnread
	default:
		err = h.owned(at.channel, owner, last)
	}
	at.bucket.mu.Unlock()
	if err != nil {
		return err
	}
	return h.reserveIDs(ctx, at)
}

// reserveIDs moves the ID limit if the pushes that wait in the channel need that. It returns
// errLimit if the limit cannot be moved.
func (h *Hub) reserveIDs(ctx context.Context, at place) error {
	at.bucket.mu.Lock()
	waits, need := at.channel.waits(), int64(0)
	if waits {
		need = at.mostMid(h.clock.now())
	}
	at.bucket.mu.Unlock()
	if waits && h.clock.reach(ctx, need) != nil {
		return errLimit
	}
	return nil
}

// untilTimeout returns a context that ends when the oldest push that waits in the channel has
// waited for store_timeout; if none does, in store_timeout. However many channels wait for a loader while the store stalls,
// none of their live-only messages is held up for longer.
func (h *Hub) untilTimeout(at place) (context.Context, context.CancelFunc) {
	since := h.clock.now()
	at.bucket.mu.Lock()
	if at.channel.waits() {
		since = at.channel.extra.queue[0].since
	}
	at.bucket.mu.Unlock()
	return h.timeout(since)
}

// timeout returns a context that ends store_timeout after since. A store that never waits needs no timer.
func (h *Hub) timeout(since time.Time) (context.Context, context.CancelFunc) {
	if h.cfg.Instant {
		return context.Background(), func() {}
	}
	return context.WithTimeout(context.Background(), h.cfg.StoreTimeout-h.clock.now().Sub(since))
}

// readsOn tells whether the store is to be read on from what was released: others may have stored what those who listen are
// to see. The bucket is locked.
func (h *Hub) readsOn(c *Channel) bool {
	shared := h.cfg.Owns != nil && c.listeners() > 0
	return c.state&behind != 0 || c.state&loaded == 0 && (shared || c.state&relayed != 0)
}

// learn asks the store where the channel stands. It tells whether the store is to be read on from there instead, since somebody
// listens by now.
func (h *Hub) learn(ctx context.Context, at place, state state, from int64, final bool) (readsOn bool) {
	if state&loaded != 0 {
		_ = h.catchUp(ctx, at, from, final) // what stays in doubt meets ErrOrder
		return false
	}
	info, err := h.confirmedInfo(ctx, at.channel.key)
	if err != nil {
		return false
	}
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	return h.learned(at.channel, info.Last)
}

// learned has c know that last is the key's last stored mid. It tells whether the store is to be read on instead, since those who listen are to see what c did
// not know of. The bucket is locked.
func (h *Hub) learned(c *Channel, last int64) (readsOn bool) {
	switch {
	case c.state&loaded == 0 || last <= c.stored:
	case c.listeners() > 0:
		c.state |= behind
	default:
		c.state &^= loaded
	}
	switch {
	case h.readsOn(c):
		c.state |= behind
		return true
	case c.state&loaded == 0:
		c.know(last)
	}
	return false
}

// know has c be loaded, where nobody listens who is to see what is stored up to last. The bucket is locked.
func (c *Channel) know(last int64) {
	c.stored = last
	c.released = max(c.released, last)
	c.state |= loaded
	c.trustStore()
}

// trustStore makes the last stored mid the last released one, if nothing has been released here and
// nobody relies on the barrier that it was: what no mid of the bucket was above.
func (c *Channel) trustStore() {
	if c.state&(loaded|used) == loaded && c.subscribers() == 0 {
		c.released = c.stored
	}
}

// catchUp releases what the store has after mid from: another owner's messages, or ours whose
// outcome we were not told. Where some of it is gone by now who listens is closed, and told when it resumes. final is what Hub.final told before.
func (h *Hub) catchUp(ctx context.Context, at place, from int64, final bool) error {
	c := at.channel
	at.bucket.mu.Lock()
	ours := c.state&doubtful != 0 // in part: nobody has posted that to patterns
	at.bucket.mu.Unlock()
	for first, last := true, from; ; first = false {
		found, err := h.stored(ctx, c.key, from)
		if err != nil {
			return err
		}
		h.Flush(h.releaseAll(at, found, ours, at.lacks(found, from, first)))
		if len(found) > 0 {
			from = found[len(found)-1].Mid
			continue
		}
		info, err := h.info(ctx, c.key)
		if err != nil {
			return err
		}
		if info.Last <= max(last, from) {
			h.Flush(h.takeLast(at, info, from, final))
			return nil
		}
		last = info.Last // stored since, if it is not gone: look again
	}
}

// releaseAll releases what was found in the store. gone tells that others before it, or between, are gone.
func (h *Hub) releaseAll(at place, found []message.Message, ours, gone bool) (touched SinkSet) {
	c := at.channel
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	if gone {
		touched = h.tearOff(c)
	}
	for i := range found {
		touched |= h.releaseAgain(c, &found[i], ours)
	}
	return touched
}

// lacks tells whether who subscribes has missed something that was stored after mid from, which the channel knew of, up to the last of found. first: these are the
// first that were found.
func (at place) lacks(found []message.Message, from int64, first bool) bool {
	return holed(found, from) || first && at.passed(found)
}

// passed tells whether any of found, which the channel did not know of, is not above what was released: it was stored late, and who subscribes has missed it.
func (at place) passed(found []message.Message) bool {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	return len(found) > 0 && found[0].Mid <= at.channel.released
}

// holed tells whether any message is gone that was stored after mid from, before one of those that were found.
func holed(found []message.Message, from int64) bool {
	for i := range found {
		if found[i].Prev > from {
			return true
		}
		from = found[i].Mid
	}
	return false
}

// stored returns some of what the store has of a key after a mid, for it to be released.
func (h *Hub) stored(ctx context.Context, key string, after int64) ([]message.Message, error) {
	if s, ok := h.cfg.Store.(Firm); ok {
		return s.RangeFirm(ctx, key, after+1, pageBytes)
	}
	return h.cfg.Store.Range(ctx, key, after+1, math.MaxInt64, false, 0, pageBytes)
}

// releaseAgain releases m, which was found in the store. The bucket is locked.
func (h *Hub) releaseAgain(c *Channel, m *message.Message, ours bool) (touched SinkSet) {
	if ours {
		touched, _ = h.release(c, m)
	} else {
		touched, _ = h.releaseFound(c, m)
	}
	return touched
}

// takeLast takes over the key's last mid. It may be above all messages that are left, the last of which is found: who listens has
// missed it then, and so has, by what Resume says, whoever comes next. And it may be below: a message whose outcome was not told is lost in the end if the
// store fails, or forgotten after it was stored. final: it is all that there will be, too.
func (h *Hub) takeLast(at place, info Info, found int64, final bool) (touched SinkSet) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if info.Last > found || c.state&doubtful != 0 && h.forgotten(c, info.Since, info.Last) {
		touched = h.tearOff(c)
		c.released = max(c.released, info.Last)
	}
	c.stored = info.Last
	if final {
		c.state &^= doubtful
	}
	return touched
}

// releaseFirst releases the live-only pushes of the channel that no stored one stands before. Those for which the
// mid limit has to be moved, or the key to be owned, wait on, or fail with why it cannot be. The bucket is locked.
func (h *Hub) releaseFirst(at place, why error) (touched SinkSet) {
	now := h.clock.now() // not before any of them came
	for c := at.channel; c.waits() && c.extra.queue[0].push.Expire == 0; {
		p := c.extra.queue[0]
		err := h.mintLive(at.bucket, c, c.newest(), p, now)
		if errors.Is(err, errUnowned) && why != nil && h.unrivalled() {
			err = h.mintHeard(at.bucket, c, c.newest(), p, now)
		}
		if (errors.Is(err, errLimit) || errors.Is(err, errUnowned)) && why == nil {
			return touched
		}
		if errors.Is(err, errUnowned) {
			err = why
		}
		c.extra.queue = c.extra.queue[1:]
		touched |= p.call.from
		if err == nil {
			touched |= h.releaseLive(c, p)
		} else {
			p.fail(err)
		}
	}
	return touched
}
