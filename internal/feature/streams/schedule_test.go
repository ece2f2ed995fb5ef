package streams_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/jobs"
	"gopush/internal/feature/streams"
	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

type checkFunc func(key string) (streams.State, time.Time, error)

func (f checkFunc) Check(_ context.Context, key string, _ time.Time, _ func(*streams.State) error) (streams.State, time.Time, error) {
	return f(key)
}

// One stream can never be checked, one was never created, and the first attempt to report the third
// one fails. The third is then checked again every minute.
func TestAbandonedStreamIsReportedOnceDespiteFailures(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		items := memory.New(memory.Config{MaxStoredPerKey: 1, Now: time.Now})
		defer items.Close()
		var attempts []events.Event
		s := streams.NewScheduler(streams.SchedulerConfig{
			Items: items, Nodes: peers.Single{Name: "n1"}, Timeout: time.Second, Now: time.Now,
			AppendEvents: func(_ context.Context, e ...events.Event) error {
				attempts = append(attempts, e...)
				if len(attempts) == 1 {
					return message.ErrUnknown
				}
				return nil
			},
		})
		due := time.Now().Add(10 * time.Second)
		for _, key := range []string{"broken", "missing", "silent"} {
			if err := s.Add(t.Context(), key, due); err != nil {
				t.Fatal(err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		runScheduler(ctx, s, items, checkFunc(func(key string) (streams.State, time.Time, error) {
			switch {
			case time.Now().Before(due):
				t.Errorf("%s was checked before it was due", key)
			case key == "broken":
				return streams.State{}, time.Time{}, errors.New("the owner is unreachable")
			case key == "missing":
				return streams.State{}, time.Time{}, streams.ErrNotFound
			}
			return streams.State{ID: 4, Ending: streams.Abandoned}, time.Now().Add(time.Minute), nil
		}))
		if len(attempts) != 2 || attempts[0].ID != attempts[1].ID {
			t.Errorf("got the events %+v, want one that fails and its repetition", attempts)
		}
		if n, err := items.CountItems(t.Context(), "streams:due"); n != 2 || err != nil {
			t.Errorf("%d entries are left (%v), want those of the two streams that exist", n, err)
		}
	})
}

// The first leader closes the stream and stops before it has stored the event or moved the entry.
// The backend deletes the stream before the next leader begins.
func TestAbandonedStreamIsReportedAfterItsDeletion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, testReportAfterDeletion)
}

func testReportAfterDeletion(t *testing.T) {
	f := newFixture(t)
	lead := func(items store.Items, appendEvents func(e events.Event) error) {
		ctx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		s := streams.NewScheduler(streams.SchedulerConfig{
			Items: items, Nodes: peers.Single{Name: "n1"}, Timeout: time.Minute, Now: f.now,
			AppendEvents: func(_ context.Context, e ...events.Event) error {
				stop()
				return appendEvents(e[0])
			},
		})
		runScheduler(ctx, s, items, f.Service)
	}
	c := plainStream()
	c.WriterTimeout, c.Payload = time.Hour, []byte("abc")
	f.create("s", c, nil)
	f.wantError("add", streams.NewScheduler(streams.SchedulerConfig{Items: f.store, Now: f.now}).Add(f.ctx, "s", f.now().Add(time.Hour)), nil)
	f.advance(2 * time.Hour)

	var lost, got events.Event
	first := &crashingItems{Items: f.store}
	lead(first, func(e events.Event) error {
		lost, first.hasCrashed = e, true
		return message.ErrUnavailable
	})
	f.wantError("delete", f.Delete(f.ctx, "s"), nil)
	lead(f.store, func(e events.Event) error {
		got = e
		return nil
	})
	if got.ID == "" || got.ID != lost.ID || got.Fields != lost.Fields {
		t.Errorf("got the event %+v, want %+v", got, lost)
	}
}

// crashingItems writes nothing after hasCrashed has been set.
type crashingItems struct {
	store.Items
	hasCrashed bool
}

func (c *crashingItems) PutItems(ctx context.Context, items []store.Item) error {
	if c.hasCrashed {
		return store.ErrUnavailable
	}
	return c.Items.PutItems(ctx, items)
}

// runScheduler runs s until ctx ends.
func runScheduler(ctx context.Context, s *streams.Scheduler, items store.Items, checker streams.Checker) {
	runner := jobs.New(jobs.Config{Items: items, Nodes: peers.Single{Name: "n1"}, Log: slog.New(slog.DiscardHandler)})
	s.Serve(runner, checker)
	runner.Run(ctx)
}

func TestDamagedEntriesOfTheScheduleAreDropped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		items := memory.New(memory.Config{})
		defer items.Close()
		s := streams.NewScheduler(streams.SchedulerConfig{Items: items, Nodes: peers.Single{Name: "n1"}, Timeout: time.Second, Now: time.Now})
		damaged := store.Item{Set: "streams:due", Name: jobs.Millis.Prefix(time.Now()) + "k", Value: []byte{0xff}}
		if err := errors.Join(items.PutItems(t.Context(), []store.Item{damaged}), s.Add(t.Context(), "", time.Now())); err != nil {
			t.Fatal(err)
		}

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		runScheduler(ctx, s, items, checkFunc(func(key string) (streams.State, time.Time, error) {
			t.Errorf("the key %q was checked", key)
			return streams.State{}, time.Time{}, nil
		}))
		if left, err := items.CountItems(t.Context(), damaged.Set); left != 0 || err != nil {
			t.Errorf("the schedule has %d entries, %v; want none", left, err)
		}
	})
}
