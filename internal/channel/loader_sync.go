package channel

import (
	"context"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// requestSync schedules a read of the stored messages that c has not emitted. The bucket is locked,
// and the caller must wake the loaders.
func (l *loader) requestSync(c *Channel) {
	c.state |= needsSync
	if c.state&scheduled != 0 {
		c.ensureExtra().mustReadAgain = true // a read in progress may have started too early
	}
	l.schedule(c)
}

// mustSync reports whether c needs a call of sync, because other nodes may have stored messages
// that its listeners have not seen. The bucket is locked.
func (l *loader) mustSync(h *Hub, c *Channel) bool {
	shared := h.cfg.Owns != nil && c.listeners() > 0
	return c.state&needsSync != 0 || c.state&loaded == 0 && (shared || c.state&relayed != 0)
}

// sync brings a channel up to date with the store. It reads the stored messages that the channel
// has not emitted yet, and emits them in ID order, merged with the owner's messages that were held
// back in the meantime. The channel's behind bit is cleared only if sync succeeds.
//
// The argument final is what Hub.isReadConclusive returned before the read. If it is true, a
// successful read also resolves any append with an unknown outcome.
func (l *loader) sync(h *Hub, ctx context.Context, at location, isConclusive bool) error {
	h.Stats.CatchingUp.Add(1)
	defer h.Stats.CatchingUp.Add(-1)
	for more := true; more; {
		var err error
		if more, err = l.syncOnce(h, ctx, at, isConclusive); err != nil {
			return err
		}
	}
	return nil
}

// syncOnce makes one pass of sync, and reports whether another is needed.
func (l *loader) syncOnce(h *Hub, ctx context.Context, at location, isConclusive bool) (again bool, err error) {
	c := at.channel
	info, err := h.cfg.Store.Info(ctx, c.key)
	if err != nil {
		return false, err
	}
	at.bucket.mu.Lock()
	from := c.readPosition()
	at.bucket.mu.Unlock()
	for first := true; ; first = false {
		found, err := h.reader.readPage(ctx, c.key, from)
		if err != nil {
			return false, err
		}
		gone := at.missesMessages(found, from, first) || first && l.resetIfRecordLost(h, at, info, found)
		if len(found) == 0 {
			touched, again := h.emitter.finishSync(at, info.Last, gone || info.Last > from, isConclusive)
			h.Flush(touched)
			return again, nil
		}
		h.Flush(h.emitter.emitSyncPage(at, found, gone))
		from = found[len(found)-1].Mid
	}
}

// readPosition returns the ID after which the store must be read. Stored messages up to it have
// been emitted, or precede the start IDs of the listeners. The bucket is locked.
func (c *Channel) readPosition() int64 {
	if c.state&loaded != 0 {
		return min(c.lastStored, c.highWater)
	}
	return c.highWater
}

// readMissed emits the stored messages whose ID is greater than the argument from. They were
// appended by another owner, or by this node in an append with an unknown outcome. If some of them
// no longer exist, the subscribers are disconnected, and get a gap notice when they resume. The
// argument final is what Hub.isReadConclusive returned before the read.
func (l *loader) readMissed(h *Hub, ctx context.Context, at location, from int64, isConclusive bool) error {
	c := at.channel
	at.bucket.mu.Lock()
	isOwnAppend := c.state&outcomeUnknown != 0 // Messages of this node have not been posted to patterns yet.
	at.bucket.mu.Unlock()
	for first, last := true, from; ; first = false {
		found, err := h.reader.readPage(ctx, c.key, from)
		if err != nil {
			return err
		}
		h.Flush(h.emitter.emitMissed(at, found, isOwnAppend, at.missesMessages(found, from, first)))
		if len(found) > 0 {
			from = found[len(found)-1].Mid
			continue
		}
		info, err := h.reader.info(ctx, c.key)
		if err != nil {
			return err
		}
		if info.Last <= max(last, from) {
			h.Flush(l.finishReadMissed(h, at, info, from, isConclusive))
			return nil
		}
		// That message may have been stored after the page was read, so read again.
		last = info.Last
	}
}

// finishReadMissed ends a readMissed by adopting infoGate.Last as the channel's last stored ID. The
// argument found is the ID of the last message that was read.
//
// If infoGate.Last is higher than that ID, the newest messages no longer exist. The subscribers are
// then disconnected, so that Resume reports the gap. infoGate.Last can also be lower, because a
// failing store may lose an unacknowledged message or forget the key.
//
// If the argument final is true, the read was conclusive, and the channel's doubtful bit is
// cleared.
func (l *loader) finishReadMissed(h *Hub, at location, info store.Info, found int64, isConclusive bool) (touched SinkSet) {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	c := at.channel
	if info.Last > found || c.state&outcomeUnknown != 0 && l.isRecordLost(h, c, info.Since, info.Last) {
		touched = h.emitter.disconnectForGap(c)
		c.highWater = max(c.highWater, info.Last)
	}
	c.lastStored = info.Last
	if isConclusive {
		c.state &^= outcomeUnknown
	}
	return touched
}

// missesMessages reports whether the subscribers would miss a stored message if the page found were
// emitted. The argument from is the last ID that the channel knew before this page. The argument
// first is true for the first page of a read.
func (at location) missesMessages(found []message.Message, from int64, first bool) bool {
	return hasGap(found, from) || first && at.isBelowHighWater(found)
}

// isBelowHighWater reports whether the first of the given messages, which are new to the channel,
// has an ID at or below the high-water mark. Such a message was stored late, and the subscribers
// have missed it.
func (at location) isBelowHighWater(found []message.Message) bool {
	at.bucket.mu.Lock()
	defer at.bucket.mu.Unlock()
	return len(found) > 0 && found[0].Mid <= at.channel.highWater
}

// hasGap reports whether a message is missing before or between the given messages, which should
// directly follow the ID named from. A gap shows as a Prev that is higher than the preceding ID.
func hasGap(found []message.Message, from int64) bool {
	for i := range found {
		if found[i].Prev > from {
			return true
		}
		from = found[i].Mid
	}
	return false
}

const syncRetryDelay = time.Second // pause before a failed read of the store is retried

// retryLater schedules another read of the store for c after a pause. It is called if the last read
// failed, or could not resolve an append with an unknown outcome. The bucket is locked.
func (l *loader) retryLater(h *Hub, c *Channel) {
	switch {
	case c.listeners() == 0 && c.state&needsSync == 0: // the next push will read the store
		return
	case c.listeners() == 0 && c.state&relayed == 0:
		c.state &^= needsSync | loaded
		return
	}
	if c.ensureExtra().isRetryPending {
		return
	}
	c.extra.isRetryPending = true
	time.AfterFunc(syncRetryDelay, func() {
		at := h.table.lock(c.key)
		c.ensureExtra().isRetryPending = false
		if at.bucket.find(at.hash, c.key) == c && c.state&(needsSync|outcomeUnknown) != 0 {
			l.schedule(c)
		}
		at.bucket.mu.Unlock()
		l.queue.wake()
	})
}
