package send

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/store"
)

const (
	// eraseTime limits the search of the queues, which are ordered by time and not by user.
	eraseTime = 2 * time.Second
	erasePage = 1000
)

// EraseUser deletes the jobs, tickets and states of the devices of user, whose keys may contain the
// user's ID. Call it after the devices have been removed. In very long queues, it leaves the jobs
// that it has not reached in time, which are dropped when they are due.
func (s *Service) EraseUser(ctx context.Context, user string) error {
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
	waitCtx, cancel := context.WithTimeout(ctx, eraseTime)
	defer cancel()
	// A push service that hangs must not fail the erasure.
	_ = s.cfg.Jobs.AwaitPages(waitCtx, sets...)
	owner, end := devices.UserID(user), time.Now().Add(eraseTime)
	err := parallel.Each(len(sets), len(sets), func(i int) error {
		count, err := s.deleteContaining(ctx, sets[i], []byte(`"subscription":"`+owner), end)
		if i < len(queues) {
			queues[i].counters.countDropped(unsubscribed, count)
		}
		return err
	})
	if err == nil {
		_, err = s.deleteContaining(ctx, stateSetPrefix+owner, nil, time.Now().Add(eraseTime))
	}
	if err != nil {
		return fmt.Errorf("erase the notifications of the user: %w", err)
	}
	return nil
}

// deleteContaining deletes the items of a set whose values contain text, until the given time. It
// returns their number.
func (s *Service) deleteContaining(ctx context.Context, set string, text []byte, end time.Time) (count int, _ error) {
	for from := ""; ; {
		items, err := s.cfg.Items.ListItems(ctx, set, from, "", erasePage)
		if err != nil || len(items) == 0 {
			return count, err
		}
		from = store.NameAfter(items[len(items)-1].Name)
		isLast := len(items) < erasePage || time.Now().After(end)
		items = slices.DeleteFunc(items, func(it store.Item) bool { return !bytes.Contains(it.Value, text) })
		count += len(items)
		if err := s.cfg.Items.DeleteItems(ctx, items); err != nil || isLast {
			return count, err
		}
	}
}
