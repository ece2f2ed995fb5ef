package send

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/store"
	"gopush/internal/store/itemsearch"
)

// maxEraseWait limits the wait for the attempts in progress, because a push service that hangs must
// not delay an erasure.
const maxEraseWait = 2 * time.Second

// EraseUsers deletes the jobs, tickets and states of the devices of users, whose keys may contain a
// user's ID. The map has, for each user, the ID of the last message that the erasure concerns. Call
// it after the devices have been removed.
//
// The queues are ordered by time, so it must read them all. The error may be itemsearch.ErrTooLong.
func (s *Service) EraseUsers(ctx context.Context, erased map[string]int64, b *itemsearch.Budget) error {
	queues := slices.Clone(s.queues)
	var sets, ticketSets []string
	for _, known := range s.apps.Range {
		q := known.(*queue)
		queues, ticketSets = append(queues, q), append(ticketSets, ticketSet(q.name))
	}
	for _, q := range queues {
		sets = append(sets, q.set)
	}
	sets = append(sets, ticketSets...)
	waitCtx, cancel := context.WithTimeout(ctx, maxEraseWait)
	defer cancel()
	_ = s.cfg.Jobs.AwaitPages(waitCtx, sets...)

	owners := erasedOwners{}
	for user, last := range erased {
		owners[devices.UserID(user)] = last
	}
	err := parallel.Each(len(sets), len(sets), func(i int) error {
		count, err := itemsearch.Delete(ctx, s.cfg.Items, store.Span{Set: sets[i]}, b, owners.include)
		if i < len(queues) {
			queues[i].counters.countDropped(unsubscribed, count)
		}
		return err
	})
	if err != nil {
		return err
	}
	for owner, last := range owners {
		isOld := func(it *store.Item) bool { return it.Version/2 <= last } // See progressItem.
		if _, err := itemsearch.Delete(ctx, s.cfg.Items, store.Span{Set: stateSetPrefix + owner}, nil, isOld); err != nil {
			return err
		}
	}
	return nil
}

// erasedOwners maps the owners of devices to the last message IDs that their erasures concern.
type erasedOwners map[string]int64

// include reports whether an item is a job or a ticket that must be erased.
func (owners erasedOwners) include(it *store.Item) bool {
	var value struct {
		job
		OfTicket *job `json:"job"`
	}
	value.OfTicket = &value.job
	return json.Unmarshal(it.Value, &value) == nil && value.Device.IsValid() && value.First <= owners[value.Device.Owner()]
}
