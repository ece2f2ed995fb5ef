package channel

import "context"

// HasPosition reports whether a client that subscribed to key now would receive all later messages.
// For a key that this node owns, that is true once the node is sure of the key's last stored ID.
// For a key that another node owns, it is true once this node knows after which ID the owner's
// messages will continue.
func (h *Hub) HasPosition(key string) bool {
	at := h.table.lock(key)
	defer at.bucket.mu.Unlock()
	c := at.channel
	if c == nil {
		return false
	}
	if h.isRemote(key) {
		return c.state.has(positioned)
	}
	return c.state.isUpToDate()
}

// Load prepares key for new subscribers by reading the key's last ID from the store. A client that
// subscribes afterwards gets every later stored message, even if another node stores it. Load does
// nothing if the key is already prepared, as reported by HasPosition.
func (h *Hub) Load(ctx context.Context, key string) error {
	if h.HasPosition(key) {
		return nil
	}

	at := h.table.lock(key)
	load := at.bucket.beginLoad(key)
	at.bucket.mu.Unlock()
	defer at.bucket.endLoad(key)

	info, err := h.reader.confirmedInfo(ctx, h, key)
	if err != nil {
		return err
	}
	h.net.noteLoaded(key)

	at = h.table.lockOpen(key)
	if h.isRemote(key) {
		h.relays.becomeRelay(at.channel)
	}
	// The bucket was unlocked during the read. A channel that has learned its last ID since then,
	// or is about to, has newer knowledge than info.
	hasLearnedMeanwhile := at.channel.state.hasAny(positioned | loaded)
	willReadItself := at.channel.state.hasAny(needsSync | scheduled)
	if !hasLearnedMeanwhile && !willReadItself {
		h.relays.setLastStored(h, at.channel, info.Last)
		if load.isOutdated { // A message may have been stored after info.Last.
			h.loader.requestSync(at.channel)
		}
	}
	at.bucket.releaseIfUnused(at.hash, at.channel)
	at.bucket.mu.Unlock()

	h.loader.queue.wake()
	return nil
}

// pendingLoad is shared by the concurrent calls of Hub.Load for one key. It is guarded by the
// bucket's lock.
type pendingLoad struct {
	callers    int
	isOutdated bool // see bucket.outdateLoad
}

// beginLoad records that Hub.Load is reading key, until endLoad is called. The caller holds b.mu.
func (b *bucket) beginLoad(key string) *pendingLoad {
	load := b.loads[key]
	if load == nil {
		load = new(pendingLoad)
		b.loads[key] = load
	}
	load.callers++
	return load
}

// outdateLoad records that key may have a newer message than a Hub.Load in progress will find. The
// channel cannot record that, because it may be reset or removed before the store answers. The
// caller holds b.mu.
func (b *bucket) outdateLoad(key string) {
	if load := b.loads[key]; load != nil {
		load.isOutdated = true
	}
}

// endLoad undoes one call of beginLoad. It locks b.mu.
func (b *bucket) endLoad(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	load := b.loads[key]
	load.callers--
	if load.callers == 0 {
		delete(b.loads, key)
	}
}

// setLastStored makes "last" the last stored ID of the cold channel c. But if the listeners began
// below that ID, they need the messages in between, so a loader reads those instead. The caller
// holds the bucket's lock, and must wake the loaders.
func (r *relayTracker) setLastStored(h *Hub, c *Channel, last int64) {
	isRelay := c.state.has(relayed)

	if listenersLackMessages := c.listeners() > 0 && last > c.highWater; listenersLackMessages {
		if isRelay {
			r.setPosition(h, c, last) // This calls requestSync too.
		} else {
			h.loader.requestSync(c)
		}
		return
	}

	if isRelay {
		r.setPosition(h, c, last)
	}
	h.emitter.markLoaded(c, last)
}

// Resync tells the hub that another node may have stored messages for key. The hub reads the store
// now if the channel is in use, and otherwise before its next use.
func (h *Hub) Resync(key string) {
	at := h.table.lock(key)
	at.bucket.outdateLoad(key)
	switch c := at.channel; {
	case c == nil:
	case c.isUnused():
		at.reset()
	default:
		// A read in progress may have begun too early, so always request a new one.
		h.loader.requestSync(c)
	}
	at.bucket.mu.Unlock()
	h.loader.queue.wake()
}
