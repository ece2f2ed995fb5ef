package schedule

import (
	"context"
	"slices"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

// An erasure waits for the jobs that the leader has already read, but not for a leader that has
// been frozen or cut off beyond its lease. Such a node may push these jobs when it returns. So
// after a slow attempt, it deletes the messages of the jobs that were erased meanwhile.

const (
	// erasedValue is the value of the outcome of a job that an erasure has cancelled. The version
	// alone does not show that, because replacing a job also overwrites the outcome "fired".
	erasedValue = "erased"
	// maxAwaitedFiring is shorter than the shortest lease, so an erasure waits for faster attempts.
	maxAwaitedFiring = 2 * time.Second
	// maxDeleteAttempts allows for the connections to the store that have broken meanwhile.
	maxDeleteAttempts = 3
)

// deleteErased deletes the messages that the firings have stored for erased jobs.
func (s *Service) deleteErased(ctx context.Context, all []*firing) {
	stored := slices.DeleteFunc(slices.Clone(all), func(f *firing) bool {
		return f.storedID == 0 && !f.isUnknown
	})
	if len(stored) == 0 {
		return
	}
	err := s.tryDeleteErased(ctx, stored)
	for n := 1; err != nil && n < maxDeleteAttempts && sleep.For(ctx, time.Second) == nil; n++ {
		err = s.tryDeleteErased(ctx, stored)
	}
	if err != nil {
		s.cfg.Log.Warn("delayed scheduled pushes may have been stored for erased users; repeat recent erasures", "err", err)
	}
}

func (s *Service) tryDeleteErased(ctx context.Context, stored []*firing) error {
	ids := make([]string, len(stored))
	for i, f := range stored {
		ids[i] = string(f.id[:])
	}
	outcomes, err := s.cfg.Items.GetItems(ctx, outcomeSet, ids)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, overdueAfter)
	defer cancel()
	for i, outcome := range outcomes {
		if outcome == nil || string(outcome.Value) != erasedValue {
			continue
		}
		if err := s.deleteMessage(ctx, stored[i]); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) deleteMessage(ctx context.Context, f *firing) error {
	if f.isUnknown {
		// Repeating the push reveals the message's ID, and keeps the first attempt from being
		// stored later.
		result := s.pushAlone(ctx, f.newPush())
		if result.Err != nil {
			return result.Err
		}
		f.storedID, f.isUnknown = result.ID, false
	}
	_, err := s.cfg.Delete(ctx, f.key(), f.storedID)
	return err
}

// Retract erases the jobs that pushes to key have added under the given idempotency keys. It is for
// pushes that have arrived after the erasure of their user. A later job of the same name remains.
func (s *Service) Retract(ctx context.Context, key string, idemKeys [][]byte) error {
	var names []string
	for _, idemKey := range idemKeys {
		names = append(names, requestName(&message.Push{Key: key, IdemKey: idemKey}))
	}
	requests, err := s.cfg.Items.GetItems(ctx, requestSet, names)
	if err != nil {
		return err
	}
	isRetracted := map[jobID]bool{}
	for _, request := range requests {
		if request != nil {
			var id jobID
			copy(id[:], request.Value)
			isRetracted[id] = true
		}
	}
	return s.eachPage(ctx, spanOf(key, ""), func(jobs []*job) error {
		return s.erase(ctx, slices.DeleteFunc(jobs, func(j *job) bool { return !isRetracted[j.id] }))
	})
}
