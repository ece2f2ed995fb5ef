package occupancy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/store"
)

// A ledger keeps the record of each name in the store, and appends the events. A name is a user, a
// key or a member of a key, and its record describes its last event, such as user.online. The
// record is stored twice, so that the next leader can finish the work after a crash:
//
//  1. The method save stores the record as pending.
//  2. The method complete appends its event, and then stores the record as appended.
//
// If a step fails, the ledger asks for a sweep, in which the decider checks all stored names again.
//
// Only one goroutine may use a ledger at a time.
type ledger struct {
	cfg        *Config
	needsSweep *atomic.Bool // set when an event may be missing
	// origin tells when the set of the records was created, so it changes if the store loses them.
	// It is kept in that set, as the Version of the item originName. It is 0 before the first load.
	origin int64
}

// load returns the stored record for the name of each change, in the same order. It also updates
// lg.origin, whose item it reads in the same call.
func (lg *ledger) load(ctx context.Context, changes []change) ([]record, error) {
	names := make([]string, len(changes))
	for i, c := range changes {
		names[i] = string(c.Name)
	}
	items, err := lg.cfg.Items.GetItems(ctx, lg.cfg.recordSet(), append(names, originName))
	if err != nil {
		return nil, fmt.Errorf("read from the store: %w", err)
	}
	origin := items[len(names)]
	if err := lg.setOrigin(ctx, origin); err != nil {
		return nil, err
	}

	records := make([]record, len(names))
	for i, name := range names {
		records[i] = parseRecord(name, items[i])
	}
	return records, nil
}

// pendingAmong returns the records whose events may not have been appended yet.
func pendingAmong(records []record) (pending []record) {
	for _, r := range records {
		if !r.isAppended {
			pending = append(pending, r)
		}
	}
	return pending
}

// setOrigin sets lg.origin from the stored item, which it creates if it is nil. If the origin has
// changed, the store has lost the records. The users and keys that have left since will then get no
// event, so setOrigin sends the backend a loss event, and the present users and keys are reported
// again.
func (lg *ledger) setOrigin(ctx context.Context, item *store.Item) error {
	if item == nil {
		created, _, err := lg.cfg.Items.CreateItem(ctx, store.Item{Set: lg.cfg.recordSet(), Name: originName, Version: numberAt(time.Now())})
		if err != nil {
			return fmt.Errorf("write to the store: %w", err)
		}
		item = &created
	}

	hasLostRecords := lg.origin != 0 && lg.origin != item.Version
	if hasLostRecords {
		lg.needsSweep.Store(true)
		notice := events.Loss{Reason: events.StoreLoss}.Event(strconv.FormatInt(item.Version, 10))
		if err := lg.cfg.Events.Append(ctx, notice); err != nil {
			return err
		}
	}
	lg.origin = item.Version
	return nil
}

// complete appends the events of pending records, and then stores the records as appended.
func (lg *ledger) complete(ctx context.Context, pending []record) error {
	if len(pending) == 0 {
		return nil
	}

	// Append the events in the order in which they have happened.
	slices.SortStableFunc(pending, func(a, b record) int { return cmp.Compare(a.time, b.time) })
	all := make([]events.Event, len(pending))
	for i := range pending {
		all[i] = pending[i].event(lg.cfg.label())
	}
	if err := lg.cfg.Events.Append(ctx, all...); err != nil {
		lg.needsSweep.Store(true)
		return err
	}

	for i := range pending {
		pending[i].isAppended = true
	}
	return lg.save(ctx, pending)
}

// save stores records. If that fails, their events may be missing, so it asks for a sweep.
func (lg *ledger) save(ctx context.Context, records []record) error {
	if len(records) == 0 {
		return nil
	}
	items := make([]store.Item, len(records))
	for i, r := range records {
		items[i] = r.item(lg.cfg.recordSet())
	}
	if err := lg.cfg.Items.PutItems(ctx, items); err != nil {
		lg.needsSweep.Store(true)
		return fmt.Errorf("write to the store: %w", err)
	}
	return nil
}
