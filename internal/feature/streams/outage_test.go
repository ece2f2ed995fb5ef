package streams_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/feature/streams"
	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// scheduleStore can refuse or delay the scans of the schedule, and its cluster can lose a member.
type scheduleStore struct {
	*lossyStore
	peers.Single
	isDown, hangs, hasLostMember atomic.Bool
}

func (s *scheduleStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	for s.hangs.Load() {
		time.Sleep(100 * time.Millisecond)
	}
	if s.isDown.Load() {
		return nil, store.ErrUnavailable
	}
	return s.lossyStore.ListItems(ctx, set, from, to, limit)
}

func (s *scheduleStore) Members() []string {
	if s.hasLostMember.Load() {
		return []string{"n1"}
	}
	return []string{"n1", "n2"}
}

// startScheduler runs a scheduler until the test ends, and gives it an entry for each key.
func (f *fixture) startScheduler(checker streams.Checker, keys ...string) *scheduleStore {
	items := &scheduleStore{lossyStore: f.store, Name: "n1"}
	s := streams.NewScheduler(streams.SchedulerConfig{Items: items, Nodes: items, Timeout: time.Minute, Now: f.now})
	for _, key := range keys {
		f.wantError("add", s.Add(f.ctx, key, f.now().Add(time.Second)), nil)
	}
	var running sync.WaitGroup
	running.Go(func() { runScheduler(f.ctx, s, items, checker) })
	f.t.Cleanup(running.Wait)
	return items
}

func withWriterTimeout(timeout time.Duration) streams.Create {
	c := plainStream()
	c.WriterTimeout = timeout
	return c
}

func TestWriterGetsItsTimeoutAgainAfterAnOutage(t *testing.T) {
	during := func(fault *atomic.Bool) {
		fault.Store(true)
		time.Sleep(20 * time.Second)
		fault.Store(false)
	}
	for name, outage := range map[string]func(*fixture, *scheduleStore){
		"store is down": func(_ *fixture, s *scheduleStore) { during(&s.isDown) },
		"store hangs":   func(_ *fixture, s *scheduleStore) { during(&s.hangs) },
		"store is full": func(_ *fixture, s *scheduleStore) { during(&s.isFull) },
		"node freezes":  func(f *fixture, _ *scheduleStore) { f.advance(20 * time.Second) },
		"node fails":    func(_ *fixture, s *scheduleStore) { s.hasLostMember.Store(true) },
	} {
		runInBubble(t, name, func(f *fixture) {
			f.create("s", withWriterTimeout(8*time.Second), nil)
			items := f.startScheduler(f.Service, "s")
			time.Sleep(5500 * time.Millisecond)
			outage(f, items)
			time.Sleep(6 * time.Second)
			f.wantEnding("s", streams.Open)
			time.Sleep(5 * time.Second)
			f.wantEnding("s", streams.Abandoned)
		})
	}
}

func TestWriterGetsAtMostAMinuteAfterARestart(t *testing.T) {
	runInBubble(t, "long timeout", func(f *fixture) {
		f.create("s", withWriterTimeout(time.Hour), nil)
		f.advance(2 * time.Hour)
		f.startScheduler(f.Service, "s")
		time.Sleep(59 * time.Second)
		f.wantEnding("s", streams.Open)
		time.Sleep(2 * time.Second)
		f.wantEnding("s", streams.Abandoned)
	})
}

// The leader's request may have waited for the new owner, together with the writer's append.
func TestOwnerThatMayHaveMissedAppendsWaitsForASecondCheck(t *testing.T) {
	for name, disturb := range map[string]func(*fixture) *fixture{
		"new owner": (*fixture).otherNode,
		"failed append": func(f *fixture) *fixture {
			f.store.isFull.Store(true)
			f.append("s", text("a"), message.ErrUnavailable)
			f.store.isFull.Store(false)
			return f
		},
	} {
		runInBubble(t, name, func(f *fixture) {
			f.create("s", withWriterTimeout(time.Hour), nil)
			f.advance(time.Hour)
			f = disturb(f)
			for _, want := range []streams.Ending{streams.Open, streams.Abandoned} {
				if st, next, err := f.check("s"); err != nil || st.Ending != want || want == streams.Open && next.IsZero() {
					f.t.Fatalf("Check = %v, %v, %v, want %v", st.Ending, next, err, want)
				}
			}
		})
	}
}

// slowChecker hangs in its first check.
type slowChecker struct {
	streams.Checker
	once sync.Once
}

func (c *slowChecker) Check(ctx context.Context, key string, since time.Time, overdue func(*streams.State) error) (streams.State, time.Time, error) {
	defer c.once.Do(func() { time.Sleep(20 * time.Second) })
	return c.Checker.Check(ctx, key, since, overdue)
}

func TestHangDuringACheckIsAnOutage(t *testing.T) {
	runInBubble(t, "hang", func(f *fixture) {
		f.create("s", withWriterTimeout(8*time.Second), nil)
		f.startScheduler(&slowChecker{Checker: f.Service}, "s")
		time.Sleep(27 * time.Second)
		f.wantEnding("s", streams.Open)
		time.Sleep(5 * time.Second)
		f.wantEnding("s", streams.Abandoned)
	})
}
