package schedule

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
)

type failingLists struct{ store.Items }

func (failingLists) ListItems(context.Context, string, string, string, int) ([]store.Item, error) {
	return nil, store.ErrUnavailable
}

func TestFailedSearchForRemindersIsRepeated(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	s := w.newService(w.store, 0, w.append)
	var campaign []message.Push
	for i := range pageJobs {
		campaign = append(campaign, newPush(strconv.Itoa(i), "", "campaign"))
	}
	mustPublish(t, s, campaign...)
	mustPublish(t, s, newPush("k", "", "reminder"))
	w.advance(time.Second)
	page := jobs.NewPage(must(w.store.ListItems(t.Context(), EntrySet, "", "", pageJobs)))

	s.cfg.Items = failingLists{w.store}
	if err := s.fireReminders(t.Context(), page); !errors.Is(err, store.ErrUnavailable) {
		t.Fatalf("the first search returned %v, want the error of the store", err)
	}
	s.cfg.Items = w.store
	must(0, s.fireReminders(t.Context(), page))
	if got := w.stored("k"); len(got) != 1 {
		t.Errorf("after the second search, the key has %q, want the reminder", got)
	}
}
