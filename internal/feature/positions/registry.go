package positions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/message"
	"gopush/internal/store"
)

// ErrNoRoom means that a new position was not saved, because Config.Quota has refused it.
var ErrNoRoom error = message.Exhausted("it has no room for new positions")

// checkPeriod is the longest time for which a position is updated without checking that it still
// exists in the store. A position that has been removed must be registered again, so that the
// limits apply to it.
const checkPeriod = time.Hour

// registry adds new positions to the store, which is called registering, and enforces the limits
// for each user. Above a limit, it removes the user's least recently used positions. Refusing the
// new position instead would lock out a user who has reinstalled an app often enough.
type registry struct {
	cfg     *Config
	stats   *stats
	checked *checkedSlots
}

func newRegistry(cfg *Config, st *stats) *registry {
	return &registry{cfg: cfg, stats: st, checked: newCheckedSlots(cfg.NodeMemory)}
}

// loadOwned returns the stored positions that the user or token of a slot has in the slot's key.
func (r *registry) loadOwned(ctx context.Context, at slot) (map[message.Holder]record, error) {
	from, to := ownerRange(at.holder)
	items, err := r.cfg.Store.ListItems(ctx, keySet(at.key), from, to, 0)
	return recordsOf(items), err
}

// recordsOf decodes the items of positions.
func recordsOf(items []store.Item) map[message.Holder]record {
	owned := make(map[message.Holder]record, len(items))
	for i := range items {
		if h, ok := parseName(items[i].Name); ok {
			owned[h] = recordOfHolder(h, &items[i])
		}
	}
	return owned
}

// findRecord is like recordsOf for the position of one holder. It saves the allocation of a map.
func findRecord(items []store.Item, h message.Holder) (r record, isFound bool) {
	for i := range items {
		if found, ok := parseName(items[i].Name); ok && found == h {
			return recordOfHolder(h, &items[i]), true
		}
	}
	return record{}, false
}

func recordOfHolder(h message.Holder, it *store.Item) record {
	r := recordOf(it)
	if h.IsReadMarker() {
		r.until = it.ExpiresMilli()
	}
	return r
}

// appendItems appends the store item for a position to dst. If the position belongs to a user, it
// also appends the item that lists the key among that user's keys. This second item expires
// checkPeriod later, because the position may be renewed for that long without renewing the second
// item. All are charged to the position's user or token.
func (r *registry) appendItems(dst []store.Item, at slot, p position, now time.Time) []store.Item {
	first := len(dst)
	if user := at.holder.User; user != "" {
		// No device outlasts the read marker.
		expires := now.Add(r.cfg.keepOf(slot{at.key, at.owner()}) + checkPeriod)
		dst = append(dst, store.Item{Set: userSet(user), Name: at.key, Version: now.UnixMicro(), Expires: expires})
		if p.until > expires.UnixMilli() {
			dst = append(dst, lastingKeyItem(at, p.until))
		}
	}
	dst = append(dst, newItem(at, p, now.Add(r.cfg.keepOf(at))))
	for i := first; i < len(dst); i++ {
		r.cfg.Quota.Charge(at.payer(), quota.Item(quota.Positions, at.key, &dst[i]))
	}
	return dst
}

// payer returns the client to which the position in s is charged.
func (s slot) payer() quota.Owner {
	return quota.Owner{User: s.holder.User, Token: s.holder.Token, Address: s.holder.Temporary.Address}
}

// register writes a position that is not in the store yet. isFirst means that its user has no other
// position in the key. The limits are enforced after the write, so that the last of several
// concurrent calls sees the positions of all.
func (r *registry) register(ctx context.Context, at slot, p position, isFirst bool) error {
	if err := r.cfg.Quota.Check(at.payer(), quota.Positions); err != nil {
		return fmt.Errorf("%w: %w", ErrNoRoom, err)
	}
	now := r.cfg.Now()
	if err := r.cfg.Store.PutItems(ctx, r.appendItems(nil, at, p, now)); err != nil {
		return err
	}
	r.stats.registered.Add(1)
	r.checked.add(at, now)
	if isFirst && at.holder.User != "" {
		return errors.Join(r.limitDevices(ctx, at), r.limitKeys(ctx, at))
	}
	return r.limitDevices(ctx, at)
}

// limitDevices enforces Limits.MaxDevices after a slot was registered. It keeps that slot.
func (r *registry) limitDevices(ctx context.Context, at slot) error {
	if at.holder.IsReadMarker() {
		return nil
	}
	owned, err := r.loadOwned(ctx, at)
	var others []message.Holder
	for h := range owned {
		if h != at.holder && !h.IsReadMarker() {
			others = append(others, h)
		}
	}
	excess := len(others) + 1 - r.cfg.Limits().MaxDevices
	if err != nil || excess <= 0 {
		return err
	}
	slices.SortFunc(others, func(a, b message.Holder) int {
		return cmp.Or(owned[a].expires.Compare(owned[b].expires), cmp.Compare(a.Device, b.Device))
	})
	r.stats.evicted.Add(int64(excess))
	return r.remove(ctx, at.key, others[:excess])
}

// limitKeys enforces Limits.MaxKeys after a slot was registered. It keeps the key of that slot.
func (r *registry) limitKeys(ctx context.Context, at slot) error {
	set, limit := userSet(at.holder.User), r.cfg.Limits().MaxKeys
	if n, err := r.cfg.Store.CountItems(ctx, set); err != nil || n <= limit {
		return err
	}
	keys, err := r.cfg.Store.ListItems(ctx, set, "", "", 0)
	if err != nil {
		return err
	}
	keys = slices.DeleteFunc(keys, func(it store.Item) bool { return it.Name == at.key })
	slices.SortFunc(keys, func(a, b store.Item) int {
		return cmp.Or(cmp.Compare(r.evictionRank(a.Name), r.evictionRank(b.Name)), cmp.Compare(a.Version, b.Version))
	})
	// Remove a few more keys than necessary, so that not every new key requires listing them all.
	// Remove at most maxAtOnce keys, which bounds the work after the limit was lowered.
	const maxAtOnce = 64
	oldest := keys[:min(max(len(keys)+1-limit+limit/512, 0), maxAtOnce)]
	for i := range oldest {
		n, err := r.forgetUser(ctx, oldest[i].Name, at.holder.User)
		r.stats.evicted.Add(int64(n))
		if err != nil {
			return err
		}
	}
	for _, it := range oldest {
		it.Set = mutedSet(at.holder.User)
		oldest = append(oldest, it)
	}
	return r.cfg.Store.DeleteItems(ctx, oldest)
}

// forgetUser removes the marks and positions of user in key, and returns the number of positions.
func (r *registry) forgetUser(ctx context.Context, key, user string) (int, error) {
	owned, err := r.loadOwned(ctx, slot{key, message.Holder{User: user}})
	if _, hasMarker := owned[message.Holder{User: user}]; err == nil {
		err = r.forgetMarks(ctx, key, user, hasMarker)
	}
	if err != nil {
		return 0, err
	}
	holders := make([]message.Holder, 0, len(owned))
	for h := range owned {
		holders = append(holders, h)
	}
	return len(holders), r.remove(ctx, key, holders)
}

// remove deletes positions. A device that is still connected is registered again when it next
// acknowledges a message.
func (r *registry) remove(ctx context.Context, key string, holders []message.Holder) error {
	items, now := make([]store.Item, len(holders)), r.cfg.Now()
	for i, h := range holders {
		items[i] = store.Item{Set: keySet(key), Name: itemName(h), Version: store.AnyVersion}
		r.checked.remove(slot{key, h}, now)
	}
	return r.cfg.Store.DeleteItems(ctx, items)
}
