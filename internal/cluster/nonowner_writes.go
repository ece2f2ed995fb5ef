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
// them. The owner must be notified, so that it reads the messages from the store. It does not
// confirm that, so a key is kept until the notification has surely arrived:
//
//	report ──> pending ── the owner is linked ──> sent ── nonOwnerWriteRetention ──> forgotten
//	              ^─────── the link is down ───────┘
//
// A notification is also repeated if the key gets another owner, or the owner's link reconnects.
type nonOwnerWrites struct {
	stats *Stats
	view  *atomic.Pointer[view]

	mu   sync.Mutex
	keys map[string]notification
}

// notification records which owner was notified of a key, and when. The zero value is pending.
type notification struct {
	owner  string
	sentAt time.Time
}

func (n notification) isPending() bool { return n.owner == "" }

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
	w.notifyOwners(func(owner string, last notification) bool { return last.owner != owner })
}

// resend is called when the link to the named node has come up. It sends the pending notifications,
// and repeats the recent ones to that node, because they may have been lost.
func (w *nonOwnerWrites) resend(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notifyOwners(func(owner string, last notification) bool { return last.owner != owner || owner == name })
}

// notifyOwners notifies the linked owners of the keys for which isDue returns true. That function
// gets the key's current owner and its last notification. The caller must hold w.mu.
func (w *nonOwnerWrites) notifyOwners(isDue func(owner string, last notification) bool) {
	v, now := w.view.Load(), time.Now()
	keysByOwner := map[string][]string{}
	for key, last := range w.keys {
		owner := v.owner(key)
		if v.owns(key) {
			// This node has become the owner, and reads the key from the store itself. That is as
			// good as a notification that was sent.
			w.keys[key] = notification{owner, now}
		} else if isDue(owner, last) {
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
		mayBeLost := !v.owns(key) && !v.isLinked(v.owner(key))
		switch {
		case last.isPending():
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
