package channel

import (
	"context"
	"errors"
	"math"
	"runtime"
	"sync"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A loader handles channels that need a store call before their pushes can get IDs. It reads the
// key's last ID if that is unknown or in doubt, claims the key, and raises the ID limit. It then
// emits the unstored pushes at the head of the queue, so that they do not wait for the commits of
// other keys, and passes the rest to an appender.
type loader struct {
	queue readyQueue // channels that wait for a loader
	// claim registers this node as the owner of a key. It is nil if the store has no epochs.
	claim func(ctx context.Context, c store.Claim) (store.Info, error)
}

func (l *loader) init(cfg *Config) {
	l.queue.init()
	switch s := cfg.Store.(type) {
	case store.RecordBatcher:
		l.claim = (&batcher[store.Claim, store.Info]{call: s.OwnBatch, timeout: cfg.StoreTimeout}).do
	case store.Epochs:
		l.claim = func(ctx context.Context, c store.Claim) (store.Info, error) { return s.Own(ctx, c.Key, c.Owner) }
	}
}

// maxSharedLoaders is how many channels are loaded from a shared store at the same time. Their
// calls are batched, so a loader costs a goroutine and, if it has to read messages, one page.
const maxSharedLoaders = 512

// runLoaders loads the channels in the queue h.loading until the hub is closed. It starts loader
// goroutines on demand, so an idle node has none.
func (l *loader) runLoaders(h *Hub) {
	most := max(2, runtime.GOMAXPROCS(0)) // a local store is limited by the CPU
	if h.clock.epoch != nil {
		most = maxSharedLoaders
	}
	var loaders sync.WaitGroup
	defer loaders.Wait()
	for slots := make(chan struct{}, most); ; {
		slots <- struct{}{}
		next := l.queue.take(nil, 1)
		if len(next) == 0 {
			return
		}
		loaders.Go(func() {
			for ; len(next) > 0; next = l.queue.takeNow(next, 1) {
				l.load(h, h.table.placeOf(next[0]))
			}
			<-slots
		})
	}
}

func (l *loader) load(h *Hub, at place) {
	err := l.prepare(h, at)
	at.bucket.mu.Lock()
	touched := l.failUnowned(h, at.channel, err)
	touched |= h.releaseFirst(at, err)
	if at.channel.waits() {
		h.appender.queue.again(at.channel)
	} else {
		touched |= h.free(at)
	}
	at.bucket.mu.Unlock()
	h.Flush(touched)
}

// A place is a channel together with its hash and bucket.
type place struct {
	channel *Channel
	hash    uint64
	bucket  *bucket
}

func (t *table) placeOf(c *Channel) place {
	hash := t.hash(c.key)
	return place{c, hash, t.bucketOf(hash)}
}

// prepare makes the blocking calls that must precede the assignment of IDs. As far as necessary, it
// claims the key, reads it from the store, and raises the ID limit. It returns errLimit if the
// limit cannot be raised, and another error if a claim that is needed cannot be completed.
func (l *loader) prepare(h *Hub, at place) (err error) {
	ctx, cancel := l.untilTimeout(h, at)
	defer cancel()
	at.bucket.mu.Lock()
	wants, needsOnlyIDs := at.channel.wantsOwner() || h.clock.doubts(at.channel), h.appender.canAppendUnclaimed(h, at.channel)
	at.bucket.mu.Unlock()
	if needsOnlyIDs {
		return l.reserveIDs(h, ctx, at)
	}
	var owner *store.Owner
	var last int64
	if wants {
		owner, last, err = l.ownFor(h, ctx, at)
	}
	at.bucket.mu.Lock()
	state, from, readsOn, final := at.channel.state, at.channel.stored, l.readsOn(h, at.channel), l.final(h, at.channel, owner)
	at.bucket.mu.Unlock()
	if !state.certain() && !readsOn {
		readsOn = l.learn(h, ctx, at, state, from, final)
	}
	unread := error(nil)
	if readsOn {
		unread = l.readOn(h, ctx, at, final) // a failed read is retried later
	}
	at.bucket.mu.Lock()
	switch {
	case owner == nil && !at.channel.wantsOwner():
		// The claim only served to resolve an append with an unknown outcome, so the pushes can go
		// on without it.
		err = nil
	case owner == nil:
	case unread != nil:
		err = errUnread
	default:
		err = h.clock.owned(at.channel, owner, last)
	}
	at.bucket.mu.Unlock()
	if err != nil {
		return err
	}
	return l.reserveIDs(h, ctx, at)
}

// reserveIDs moves the ID limit if the pushes that wait in the channel need that. It returns
// errLimit if the limit cannot be moved.
func (l *loader) reserveIDs(h *Hub, ctx context.Context, at place) error {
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

// untilTimeout returns a context that ends store_timeout after the channel's oldest waiting push
// arrived, or store_timeout from now if no push waits. An unstored message is thus never delayed
// for longer than that, however many channels wait for a loader while the store stalls.
func (l *loader) untilTimeout(h *Hub, at place) (context.Context, context.CancelFunc) {
	since := h.clock.now()
	at.bucket.mu.Lock()
	if at.channel.waits() {
		since = at.channel.extra.queue[0].since
	}
	at.bucket.mu.Unlock()
	return l.timeout(h, since)
}

// timeout returns a context that ends store_timeout after the given time. If the store never
// blocks, the context has no deadline, which saves a timer.
func (l *loader) timeout(h *Hub, since time.Time) (context.Context, context.CancelFunc) {
	if h.cfg.Instant {
		return context.Background(), func() {}
	}
	return context.WithTimeout(context.Background(), h.cfg.StoreTimeout-h.clock.now().Sub(since))
}

// readsOn reports whether c needs a call of readOn, because other nodes may have stored messages
// that its listeners have not seen. The bucket is locked.
func (l *loader) readsOn(h *Hub, c *Channel) bool {
	shared := h.cfg.Owns != nil && c.listeners() > 0
	return c.state&behind != 0 || c.state&loaded == 0 && (shared || c.state&relayed != 0)
}

// learn updates the channel from the store. It reports whether the caller must call readOn instead,
// because the channel has gained a listener in the meantime.
func (l *loader) learn(h *Hub, ctx context.Context, at place, state state, from int64, final bool) (readsOn bool) {
	if state&loaded != 0 {
		// if this fails, the next append detects any missed message by ErrOrder
		_ = l.catchUp(h, ctx, at, from, final)
		return false
	}
	info, err := h.reader.confirmedInfo(h, ctx, at.channel.key)
	if err != nil {
		return false
	}
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	return l.learned(h, at.channel, info.Last)
}

// learned records that the store has reported last as the key's last ID. If listeners may have
// missed messages, it sets the channel's behind bit instead and returns true; the missed messages
// must then be read with readOn. The bucket is locked.
func (l *loader) learned(h *Hub, c *Channel, last int64) (readsOn bool) {
	switch {
	case c.state&loaded == 0 || last <= c.stored:
	case c.listeners() > 0:
		c.state |= behind
	default:
		c.state &^= loaded
	}
	switch {
	case l.readsOn(h, c):
		c.state |= behind
		return true
	case c.state&loaded == 0:
		c.know(last)
	}
	return false
}

// know sets the last stored ID of c and marks c as loaded. Messages up to that ID will not be
// emitted, so the caller must ensure that no listener still needs them. The bucket is locked.
func (c *Channel) know(last int64) {
	c.stored = last
	c.released = max(c.released, last)
	c.state |= loaded
	c.trustStore()
}

// trustStore resets the high-water mark to the last stored ID if c is loaded, has emitted nothing
// and has no subscribers. The mark of such a channel is only an estimate that was copied from
// bucket.last. Lowering it is safe, because no subscriber has received it as its start ID.
func (c *Channel) trustStore() {
	if c.state&(loaded|used) == loaded && c.subscribers() == 0 {
		c.released = c.stored
	}
}

// catchUp emits the stored messages whose ID is greater than the argument from. They were appended
// by another owner, or by this node in an append with an unknown outcome. If some of them no longer
// exist, the subscribers are disconnected, and get a gap notice when they resume. The argument
// final is what Hub.final returned before the read.
func (l *loader) catchUp(h *Hub, ctx context.Context, at place, from int64, final bool) error {
	c := at.channel
	at.bucket.mu.Lock()
	ours := c.state&doubtful != 0 // Messages of this node have not been posted to patterns yet.
	at.bucket.mu.Unlock()
	for first, last := true, from; ; first = false {
		found, err := h.reader.stored(ctx, c.key, from)
		if err != nil {
			return err
		}
		h.Flush(h.emitter.releaseAll(at, found, ours, at.lacks(found, from, first)))
		if len(found) > 0 {
			from = found[len(found)-1].Mid
			continue
		}
		info, err := h.reader.info(ctx, c.key)
		if err != nil {
			return err
		}
		if info.Last <= max(last, from) {
			h.Flush(l.takeLast(h, at, info, from, final))
			return nil
		}
		// That message may have been stored after the page was read, so read again.
		last = info.Last
	}
}

// releaseAll emits the messages in found, which were read from the store. The argument gone means
// that the subscribers have missed other messages; they are then disconnected first. The argument
// ours means that this node appended the messages; they are then also posted to pattern
// subscribers.
func (e *emitter) releaseAll(at place, found []message.Message, ours, gone bool) (touched SinkSet) {
	c := at.channel
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	if gone {
		touched = e.tearOff(c)
	}
	for i := range found {
		touched |= e.releaseAgain(c, &found[i], ours)
	}
	return touched
}

// lacks reports whether the subscribers would miss a stored message if the page found were emitted.
// The argument from is the last ID that the channel knew before this page. The argument first is
// true for the first page of a read.
func (at place) lacks(found []message.Message, from int64, first bool) bool {
	return holed(found, from) || first && at.passed(found)
}

// passed reports whether the first of the given messages, which are new to the channel, has an ID
// at or below the high-water mark. Such a message was stored late, and the subscribers have missed
// it.
func (at place) passed(found []message.Message) bool {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	return len(found) > 0 && found[0].Mid <= at.channel.released
}

// holed reports whether a message is missing before or between the given messages, which should
// directly follow the ID named from. A gap shows as a Prev that is higher than the preceding ID.
func holed(found []message.Message, from int64) bool {
	for i := range found {
		if found[i].Prev > from {
			return true
		}
		from = found[i].Mid
	}
	return false
}

// stored reads one page of the messages of key whose ID is greater than the argument after. The
// messages are meant to be emitted, so it uses RangeFirm if the store has that method.
func (r *reader) stored(ctx context.Context, key string, after int64) ([]message.Message, error) {
	if s, ok := r.store.(store.DurableReader); ok {
		return s.RangeFirm(ctx, key, after+1, pageBytes)
	}
	return r.store.Range(ctx, key, after+1, math.MaxInt64, false, 0, pageBytes)
}

// releaseAgain emits m, which was read from the store. If the argument ours is true, it also posts
// m to pattern subscribers. The bucket is locked.
func (e *emitter) releaseAgain(c *Channel, m *message.Message, ours bool) (touched SinkSet) {
	if ours {
		touched, _ = e.release(c, m)
	} else {
		touched, _ = e.releaseFound(c, m)
	}
	return touched
}

// takeLast ends a catchUp by adopting info.Last as the channel's last stored ID. The argument found
// is the ID of the last message that was read.
//
// If info.Last is higher than that ID, the newest messages no longer exist. The subscribers are
// then disconnected, so that Resume reports the gap. info.Last can also be lower, because a failing
// store may lose an unacknowledged message or forget the key.
//
// If the argument final is true, the read was conclusive, and the channel's doubtful bit is
// cleared.
func (l *loader) takeLast(h *Hub, at place, info store.Info, found int64, final bool) (touched SinkSet) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if info.Last > found || c.state&doubtful != 0 && l.forgotten(h, c, info.Since, info.Last) {
		touched = h.emitter.tearOff(c)
		c.released = max(c.released, info.Last)
	}
	c.stored = info.Last
	if final {
		c.state &^= doubtful
	}
	return touched
}

// releaseFirst emits the unstored pushes at the head of the channel's queue. The argument why is
// the error of the preceding call of prepare, if any. A push that needs a claim or a higher ID
// limit keeps waiting if there was no such error, and otherwise fails. The bucket is locked.
func (h *Hub) releaseFirst(at place, why error) (touched SinkSet) {
	now := h.clock.now() // not earlier than the arrival of any waiting push
	for c := at.channel; c.waits() && c.extra.queue[0].push.Expire == 0; {
		p := c.extra.queue[0]
		err := h.clock.mintLive(at.bucket, c, c.newest(), p, now)
		if errors.Is(err, errUnowned) && why != nil && h.clock.unrivalled() {
			err = h.clock.mintHeard(at.bucket, c, c.newest(), p, now)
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
			touched |= h.emitter.releaseLive(c, p)
		} else {
			p.fail(err)
		}
	}
	return touched
}
