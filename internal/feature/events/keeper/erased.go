package keeper

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/store"
)

// erasedSet has an item for each erased user whose events the leader has not withdrawn yet. Its
// Version is the time of the erasure as a message ID.
const erasedSet = "events:erased"

const (
	// maxErased is the most users that one round handles.
	maxErased = 1000
	// wakeUpMargin is the time after an erasure in which a wake-up that was already in progress may
	// be stored, as a difference of message IDs.
	wakeUpMargin = int64(5 * time.Second / message.IDTick)
)

// Erase makes the leader withdraw the events that name the given users. The map has, for each user,
// the ID of the last event that the erasure concerns. The request is durable unless Erase fails.
// Erase reports whether the leader has finished within the given time.
func (k *Keeper) Erase(ctx context.Context, erased map[string]int64, wait time.Duration) (isDone bool, err error) {
	if err := k.step(ctx, func(ctx context.Context) error { return k.noteErased(ctx, erased) }); err != nil {
		return false, err
	}
	waitCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	_, _ = k.clean.CallLeader(waitCtx, events.Key, nil) // A later round finds the items, too.
	err = k.step(ctx, func(ctx context.Context) error {
		waiting, err := k.cfg.Store.GetItems(ctx, erasedSet, slices.Collect(maps.Keys(erased)))
		isDone = err == nil && !slices.ContainsFunc(waiting, func(it *store.Item) bool { return it != nil })
		return err
	})
	return isDone, err
}

func (k *Keeper) noteErased(ctx context.Context, erased erasures) error {
	info, err := k.cfg.Store.Info(ctx, events.Key) // IDs may be ahead of the clock.
	if err != nil {
		return err
	}
	now := time.Now()
	var items []store.Item
	for user, last := range erased {
		last = min(last, max(message.IDAt(now), info.Last))
		items = append(items, store.Item{Set: erasedSet, Name: user, Version: last, Expires: now.Add(k.cfg.Limits().Lifetime())})
	}
	return k.cfg.Store.PutItems(store.WithReserve(ctx), items)
}

// erasures maps users to the times of their erasure, as message IDs.
type erasures map[string]int64

// withdrawErased withdraws the events that name erased users.
func (r *round) withdrawErased(ctx context.Context) error {
	var items []store.Item
	err := r.step(ctx, func(ctx context.Context) (err error) {
		items, err = r.cfg.Store.ListItems(ctx, erasedSet, "", "", maxErased)
		return err
	})
	if err != nil || len(items) == 0 {
		return err
	}
	erased, last := erasures{}, int64(0)
	for _, item := range items {
		erased[string([]rune(item.Name))] = item.Version // JSON replaces invalid UTF-8 in the same way.
		last = max(last, item.Version)
	}
	if err := r.eraseFromParked(ctx, erased); err != nil {
		return err
	}
	withdraw := func(ctx context.Context, page []message.Message) error {
		var w withdrawal
		for i := range page {
			e := parseEvent(&page[i])
			if isNamed, isNeeded := erased.removeFrom(e); isNamed {
				r.withdraw(&w, e, isNeeded)
			}
		}
		return r.apply(ctx, &w)
	}
	for _, ids := range r.index.rangesWith(erased, max(last, message.IDAt(time.Now()))) {
		if err := r.eachPage(ctx, ids.after, ids.last, withdraw); err != nil {
			return err
		}
	}
	return r.step(ctx, func(ctx context.Context) error { return r.cfg.Store.DeleteItems(ctx, items) })
}

// removeFrom removes the erased users and their texts from e. It reports whether e named any of
// them, and whether the rest of e still wakes somebody.
func (all erasures) removeFrom(e event) (isNamed, isNeeded bool) {
	// The event user.offline that the erasure itself causes comes later, and stays.
	if e.id <= max(all[e.text("user")], all[e.text("previous_user")]) {
		return true, false
	}
	isErased := func(user string) bool { return all[user] != 0 && e.id <= all[user]+wakeUpMargin }
	isNamed = isErased(e.text("sender"))
	if isNamed {
		e.dropText()
	}
	users := e.users()
	if !slices.ContainsFunc(users, isErased) {
		return isNamed, true
	}
	users = slices.DeleteFunc(users, isErased)
	e.members["users"], _ = json.Marshal(users) // Strings can always be encoded.
	return true, len(users) > 0
}

// users returns the users whom e wakes.
func (e event) users() (users []string) {
	_ = json.Unmarshal(e.members["users"], &users)
	return users
}
