package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/channel"
)

// nonOwnerWriteRetention is how long a key stays in nonOwnerWrites after this node has told the
// key's owner that it stored messages for the key. If the link to the owner reconnects within this
// time, the notification is sent again, because it may have been lost with the old connection.
const nonOwnerWriteRetention = 5 * time.Second

// maxNonOwnerWrites limits the number of keys in nonOwnerWrites, which grows while the owners of
// the keys are unreachable. The owners of further keys are not notified that this node has stored
// messages. The safety net of those owners finds the messages; see channel.Hub.RunSafetyNet.
const maxNonOwnerWrites = 1 << 16

// nonOwnerWrites holds the keys for which this node stored messages although another node owns
// them. A key is kept until its owner has been notified.
type nonOwnerWrites struct {
	stats *Stats
	view  *atomic.Pointer[view]

	mu   sync.Mutex
	keys map[string]notification
}

// notification records which owner was notified of a key, and when. It is zero if the owner could
// not be notified yet.
type notification struct {
	owner  string
	sentAt time.Time
}

// report notifies the owners of the given keys that this node has stored messages for them, so that
// the owners read these messages from the store. It also sends the pending notifications. An
// unreachable owner is notified when its link comes up.
func (w *nonOwnerWrites) report(keys []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, key := range keys {
		if len(w.keys) < maxNonOwnerWrites {
			w.keys[key] = notification{}
		} else {
			w.stats.NonOwnerWritesUnreported.Add(1)
		}
	}
	const repeatForNobody = ""
	w.notifyOwners(repeatForNobody)
}

// resend is called when the link to the named node has come up. It sends the pending notifications,
// and repeats the recent ones to that node, because they may have been lost.
func (w *nonOwnerWrites) resend(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notifyOwners(name)
}

// notifyOwners sends the pending notifications to the owners of keys. If repeatFor is the name of a
// node, the notifications already sent to that node are repeated. The caller must hold
// nonOwnerWrites.mu.
func (w *nonOwnerWrites) notifyOwners(repeatFor string) {
	v, now := w.view.Load(), time.Now()
	keysByOwner := map[string][]string{}
	for key, last := range w.keys {
		owner := v.owner(key)
		isNotified := last.owner == owner && owner != repeatFor
		switch {
		// This node has become the owner and reads the key from the store itself, so no
		// notification is needed.
		case v.owns(key):
			w.keys[key] = notification{owner, now}
		case !isNotified:
			keysByOwner[owner] = append(keysByOwner[owner], key)
		}
	}

	for owner, keys := range keysByOwner {
		if !v.isLinked(owner) {
			continue
		}
		v.links[owner].NotifyStored(keys...)
		for _, key := range keys {
			w.keys[key] = notification{owner, now}
		}
	}
}

// expire forgets keys whose owner was notified more than nonOwnerWriteRetention ago
// over a link that is still up. If the link is down, the notification becomes pending again.
func (w *nonOwnerWrites) expire(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	v := w.view.Load()
	for key, last := range w.keys {
		isPending := last.owner == ""
		mayBeLost := !v.owns(key) && !v.isLinked(v.owner(key))
		switch {
		case isPending:
			continue
		case mayBeLost:
			w.keys[key] = notification{}
		case now.Sub(last.sentAt) > nonOwnerWriteRetention:
			delete(w.keys, key)
		}
	}
}

// watch notifies the owners of keys that this node appends to without owning them. It
// runs until ctx ends.
func (w *nonOwnerWrites) watch(ctx context.Context, hub *channel.Hub) {
	for keys := hub.AwaitNonOwnerWrites(ctx); len(keys) > 0; keys = hub.AwaitNonOwnerWrites(ctx) {
		w.stats.NonOwnerWrites.Add(int64(len(keys)))
		w.report(keys)
	}
}
