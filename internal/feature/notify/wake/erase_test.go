package wake_test

import (
	"context"
	"errors"
	"fmt"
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
	"gopush/internal/store/itemsearch"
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

func TestErasureLooksUsersUpInALargeAudience(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const users = 10_000 // Their records have 400 kB.
		r, ctx := new(rooms), t.Context()
		for i := range users {
			r.members = append(r.members, fmt.Sprintf("user-%032d", i))
		}
		r.start(t)
		r.push(t, "news")
		r.expectUsersAfter(t, 3*time.Second, users)
		reportsFor := func(user string) []wake.Report {
			reports, err := r.ReportsFor(ctx, "news", user, 0, math.MaxInt64)
			if err != nil {
				t.Fatal(err)
			}
			return reports
		}
		id := reportsFor(r.members[0])[0].Message
		var results []store.Item
		for _, user := range r.members {
			results = append(results, (&notify.Result{User: user, Target: "phone"}).Item("news", id))
		}
		if err := r.store.PutItems(ctx, results); err != nil {
			t.Fatal(err)
		}

		// The second user is the first of a record, and so is named in its bounds.
		for _, i := range []int{4321, 7000, users - 1} {
			user := r.members[i]
			if err := r.EraseUsers(ctx, "news", map[string]int64{user: id}, itemsearch.NewBudget(128<<10)); err != nil {
				t.Fatal(err)
			}
			for _, kind := range []string{"records", "bounds", "results"} {
				items, err := r.store.ListItems(ctx, notify.SetOf(kind, "news"), "", "", 0)
				namesUser := func(it store.Item) bool { return strings.Contains(it.Name+string(it.Value), user) }
				if len(items) == 0 || slices.ContainsFunc(items, namesUser) {
					t.Errorf("the %d %s (%v) are gone, or still name %s", len(items), kind, err, user)
				}
			}
			if got := reportsFor(r.members[i-1]); len(got) != 1 || len(got[0].Results) != 1 {
				t.Errorf("the user before %s has the reports %+v, want one with its result", user, got)
			}
		}
	})
}
