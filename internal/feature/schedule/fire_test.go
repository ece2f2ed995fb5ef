package schedule

import (
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
)

func TestFailingKeyDelaysNoOtherKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "memory")
		var isUp atomic.Bool
		s := w.newService(w.store, 0, func(p message.Push) error {
			switch {
			case p.Key == "down" && !isUp.Load():
				return message.ErrUnreachable
			case string(p.Payload) == "invalid":
				return message.ErrTooLarge
			}
			return w.append(p)
		})
		for range pageJobs {
			mustPublish(t, s, newPush("down", "", "down"))
		}
		mustPublish(t, s, newPush("k", "", "invalid"), newPush("k", "", "valid"))
		w.advance(2 * overdueAfter)
		w.run(s)
		synctest.Wait()
		if !errors.Is(s.Stats.Err(), message.ErrUnreachable) || !errors.Is(s.Stats.DropErr(), message.ErrTooLarge) {
			t.Errorf("the status has %v and %v, want the causes of the delay and of the loss", s.Stats.Err(), s.Stats.DropErr())
		}
		if got := w.stored("k"); !slices.Equal(got, []string{"valid"}) || s.Stats.Rejected.Load() != 1 {
			t.Errorf("stored %q and rejected %d, want the valid push and 1", got, s.Stats.Rejected.Load())
		}
		isUp.Store(true)
		time.Sleep(3 * time.Second)
		if n := s.Stats.Pushed.Load(); n != pageJobs+1 || s.Stats.Err() != nil {
			t.Errorf("after the failure, pushed %d with the error %v, want %d", n, s.Stats.Err(), pageJobs+1)
		}
	})
}

func TestReminderPassesACampaignButNotItsOwnKey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "memory")
		release := make(chan struct{})
		s := w.newService(w.store, 0, func(p message.Push) error {
			if p.Key == "0" {
				<-release
			}
			return w.append(p)
		})
		for i := range 200 {
			mustPublish(t, s, newPush(strconv.Itoa(i), "", "campaign"))
		}
		w.advance(time.Millisecond)
		mustPublish(t, s, newPush("150", "", "reminder"), newPush("199", "", "reminder"))
		w.advance(time.Second)
		for range fewJobs {
			mustPublish(t, s, newPush("199", "", "not due"))
		}
		expectBoth := func(when string) {
			synctest.Wait()
			for _, key := range []string{"150", "199"} {
				if got := w.stored(key); !slices.Equal(got, []string{"campaign", "reminder"}) {
					t.Errorf("%s the campaign, the key %s has %q", when, key, got)
				}
			}
		}
		w.run(s)
		expectBoth("during")
		close(release)
		expectBoth("after")
		if left := must(w.store.CountItems(t.Context(), EntrySet)); left != fewJobs {
			t.Errorf("%d entries are left, want %d", left, fewJobs)
		}
	})
}

func TestPushIsStoredWithoutAnImpossibleWakeUp(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	s := w.newService(w.store, 0, func(p message.Push) error {
		if p.WakeAfter > 0 {
			return message.ErrWakeAfter
		}
		return w.append(p)
	})
	first := newPush("k", "", "1")
	first.WakeAfter = time.Second
	mustPublish(t, s, first, newPush("k", "", "2"))
	w.advance(time.Second)
	must(0, s.fireDue(t.Context()))
	if got := w.stored("k"); !slices.Equal(got, []string{"1", "2"}) || s.Stats.DropErr() != nil {
		t.Errorf("stored %q with the problem %v, want both pushes", got, s.Stats.DropErr())
	}
}
