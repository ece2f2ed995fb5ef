package wake_test

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/message"
	"gopush/internal/store"
)

// slowWrites makes concurrent callers read an item before any of them has changed it.
type slowWrites struct{ store.Items }

func (s slowWrites) PutItems(ctx context.Context, items []store.Item) error {
	time.Sleep(10 * time.Millisecond)
	return s.Items.PutItems(ctx, items)
}

func TestConcurrentErasuresDoNotUndoEachOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// Each user has a personal key of the same name.
		r := &rooms{members: []string{"erased-1", "erased-2", "kept"}}
		erased := r.members[:2]
		r.configure = func(cfg *wake.Config) {
			cfg.Store = slowWrites{cfg.Store}
			cfg.WasErased = func(user string, _ time.Time) bool { return slices.Contains(erased, user) }
			cfg.WasKeyErased = cfg.WasErased
		}
		r.start(t)
		r.push(t, "news")
		r.expectUsersAfter(t, 3*time.Second, 3)
		r.push(t, r.members...)

		ctx := t.Context()
		var erasing sync.WaitGroup
		for _, user := range erased {
			erasing.Go(func() {
				deadlinesErr := r.EraseDeadlines(ctx, func(d message.Deadline) bool { return d.Key == user }, nil)
				if err := errors.Join(deadlinesErr, r.EraseUsers(ctx, "news", map[string]int64{user: math.MaxInt64}, nil)); err != nil {
					t.Error(err)
				}
			})
		}
		erasing.Wait()
		for _, set := range []string{wake.DeadlineSet, notify.SetOf("records", "news")} {
			items, err := r.store.ListItems(ctx, set, "", "", 0)
			if len(items) != 1 {
				t.Fatalf("%s has %d items (%v), want 1", set, len(items), err)
			}
			if value := string(items[0].Value); strings.Contains(value, "erased") || !strings.Contains(value, "kept") {
				t.Errorf("%s has %q, want only the user who was kept", set, value)
			}
		}
	})
}
