package serverapi

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// repeatFilter drops the publications that the store cannot recognize as repeats by itself: those
// with an outdated version, and unstored ones whose idempotency key was seen before.
//
// The filter reads an item, pushes the message, and then writes the item. Only a lock in this node
// makes these steps atomic. So two publications that reach different nodes at the same time can
// both pass, and a crash can cause a repeat. A publication is never dropped by mistake.
type repeatFilter struct {
	items store.Items
	locks keyLocks
}

// The names of the filter's sets of items in the store, and how long their items are kept.
const (
	versionSet  = "api:version" // has an item for each key, whose value is a lastVersion
	versionKeep = 30 * 24 * time.Hour
	unstoredSet = "api:unstored" // has an empty item for each key and idempotency key
	// unstoredKeep is how long the idempotency key of an unstored message is remembered. Centrifugo
	// uses the same time.
	unstoredKeep = 5 * time.Minute
)

// lastVersion describes the most recent publication to a key that had the parameter "version".
type lastVersion struct {
	Version int64  `json:"version"`
	Epoch   string `json:"epoch,omitempty"`
	ID      int64  `json:"id,omitempty"` // 0 if the message was not stored
}

func (f *repeatFilter) init(items store.Items) { f.items = items }

// needsFilter reports whether push must be made through repeatFilter.publishOnce.
func needsFilter(p *publishParams, push *message.Push) bool {
	return p.Version > 0 || p.IdempotencyKey != "" && push.Expire == 0
}

// publishOnce pushes a message unless it is a repeat. It returns the ID of the stored message,
// which is an earlier one for a repeat, or 0 if none was stored.
func (f *repeatFilter) publishOnce(ctx context.Context, keys Keys, p *publishParams, push message.Push) (id int64, err error) {
	unlock := f.locks.lock(push.Key)
	defer unlock()
	item := store.Item{Set: versionSet, Name: push.Key, Expires: time.Now().Add(versionKeep)}
	if p.Version == 0 {
		item = store.Item{Set: unstoredSet, Name: push.Key + "\x00" + p.IdempotencyKey, Expires: time.Now().Add(unstoredKeep)}
	}
	found, err := f.items.GetItems(ctx, item.Set, []string{item.Name})
	if err != nil {
		return 0, err
	}
	if id, isRepeat := findRepeat(found[0], p); isRepeat {
		return id, nil
	}
	result := keys.Publish(ctx, []message.Push{push})[0]
	if result.Err != nil {
		return 0, result.Err
	}
	if p.Version > 0 {
		item.Value = message.EncodeJSON(lastVersion{p.Version, p.VersionEpoch, storedID(result)})
	}
	// The message has been published, so reporting a failure here would only make the caller send it
	// again.
	_ = f.items.PutItems(ctx, []store.Item{item})
	return storedID(result), nil
}

// PublishVersion pushes a message unless its key has had the same or a higher version, as the
// method "publish" does. The version must be positive.
func (a *API) PublishVersion(ctx context.Context, push message.Push, version int64, epoch string) error {
	_, err := a.repeats.publishOnce(ctx, a.cfg.Keys, &publishParams{Version: version, VersionEpoch: epoch}, push)
	return err
}

// ForgetKey deletes the last version and the idempotency keys that the API remembers for key.
func (a *API) ForgetKey(ctx context.Context, key string) error {
	items, err := a.repeats.items.ListItems(ctx, unstoredSet, key+"\x00", key+"\x01", 0)
	if err != nil {
		return err
	}
	return a.repeats.items.DeleteItems(ctx, append(items, store.Item{Set: versionSet, Name: key}))
}

// findRepeat reports whether the stored item, which may be nil, makes p a repeat. If so, it also
// returns the ID of the earlier message.
func findRepeat(stored *store.Item, p *publishParams) (id int64, isRepeat bool) {
	if stored == nil || p.Version == 0 {
		return 0, stored != nil
	}
	var last lastVersion
	if json.Unmarshal(stored.Value, &last) != nil || p.VersionEpoch != "" && p.VersionEpoch != last.Epoch {
		return 0, false
	}
	return last.ID, p.Version <= last.Version
}

// keyLocks has a lock for each key that is in use. Keys share no lock, because a push may hold its
// lock for seconds while it waits for a new owner. The zero value is ready to use.
type keyLocks struct {
	mu    sync.Mutex
	locks map[string]*keyLock
}

type keyLock struct {
	sync.Mutex
	users int // the goroutines that hold the lock or wait for it; guarded by keyLocks.mu
}

// lock locks key, and returns the function that unlocks it.
func (k *keyLocks) lock(key string) (unlock func()) {
	k.mu.Lock()
	if k.locks == nil {
		k.locks = map[string]*keyLock{}
	}
	l := k.locks[key]
	if l == nil {
		l = new(keyLock)
		k.locks[key] = l
	}
	l.users++
	k.mu.Unlock()
	l.Lock()
	return func() {
		l.Unlock()
		k.mu.Lock()
		defer k.mu.Unlock()
		l.users--
		if l.users == 0 {
			delete(k.locks, key)
		}
	}
}
