package keeper

import (
	"context"
	"encoding/json"

	"gopush/internal/feature/events"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemlog"
)

// parkedSet holds the copies of withdrawn events while the store is too full to append them. The
// original event can thus be deleted at once, and the copy later wakes the event's remaining users.
// Each item is named after the original's message ID. The copy omits the text of the pushed
// message, so deleting that message does not require a search of this set.
const parkedSet = "events:parked"

// parkedPage is the number of parked events that are read at once.
const parkedPage = 32

// storeCopies appends the copies of events, or parks them if the store is full.
func (r *round) storeCopies(ctx context.Context, originals []event) error {
	copies := make([]events.Event, len(originals))
	for i, e := range originals {
		copies[i] = e.toCopy()
	}
	err := r.cfg.Events.Append(ctx, copies...)
	if store.MayBeFull(r.cfg.Store, err) {
		return r.park(ctx, originals...)
	}
	return err
}

func (r *round) park(ctx context.Context, all ...event) error {
	items := make([]store.Item, len(all))
	for i, e := range all {
		e.dropText()
		value, _ := json.Marshal(e.members) // The members were parsed from JSON.
		expires := message.IDTime(e.id).Add(r.cfg.Limits().Lifetime())
		items[i] = store.Item{Set: parkedSet, Name: message.FormatID(e.id), Value: value, Expires: expires}
	}
	r.hasNoParked = false
	return r.cfg.Store.PutItems(store.WithReserve(ctx), items)
}

// eachParked calls visit for each parked event, and deletes the event if visit returns true.
func (r *round) eachParked(ctx context.Context, visit func(context.Context, event) (isDone bool, err error)) error {
	return r.step(ctx, func(ctx context.Context) error {
		return itemlog.Scan(ctx, r.cfg.Store, parkedSet, "", parkedPage, func(it *store.Item) error {
			id, _ := message.ParseID(it.Name) // Only park writes these items.
			isDone, err := visit(ctx, parseEvent(&message.Message{ID: id, Payload: it.Value}))
			if err != nil || !isDone {
				return err
			}
			return r.cfg.Store.DeleteItems(ctx, []store.Item{*it})
		})
	})
}

// appendParked appends the parked events. If the store is still full, the next round tries again.
func (r *round) appendParked(ctx context.Context) {
	if r.hasNoParked {
		return
	}
	err := r.eachParked(ctx, func(ctx context.Context, e event) (bool, error) {
		return true, r.cfg.Events.Append(ctx, e.toCopy())
	})
	r.hasNoParked = err == nil
}

// eraseFromParked removes erased users from the parked events.
func (r *round) eraseFromParked(ctx context.Context, erased erasures) error {
	return r.eachParked(ctx, func(ctx context.Context, e event) (bool, error) {
		isNamed, isNeeded := erased.removeFrom(e)
		if isNamed && isNeeded {
			return false, r.park(ctx, e)
		}
		return isNamed, nil
	})
}
