package channel

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// silentStore answers no append and no lookup before its deadline.
type silentStore struct {
	store.Shared
	appends atomic.Int32
}

func (s *silentStore) Append(ctx context.Context, entries []store.Entry) []error {
	s.appends.Add(1)
	<-ctx.Done()
	return slices.Repeat([]error{errInjected}, len(entries))
}

func (s *silentStore) ClaimKeyBatch(ctx context.Context, claims []store.KeyClaim) []store.Result[store.Info] {
	<-ctx.Done()
	return slices.Repeat([]store.Result[store.Info]{{Err: errInjected}}, len(claims))
}

// A shared store is limited by its round trips, so the keys must not wait for each other.
func TestCallsOfASharedStoreOverlap(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &silentStore{Shared: newScriptedStore(time.Now).shared()}
		h, err := Open(t.Context(), Config{Store: s})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { h.Run(ctx) })

		publish := func(key string, p message.Push) {
			p.Key = key
			running.Go(func() { h.Publish(ctx, []message.Push{p}) })
			synctest.Wait()
		}
		for i := range sharedAppenders {
			publish(strconv.Itoa(i), storedPush())
		}
		if n := s.appends.Load(); n != sharedAppenders {
			t.Errorf("%d appends are in progress, want %d", n, sharedAppenders)
		}

		// A push with a chosen ID needs a claim, and thus a loader.
		for i := range 100 {
			publish("chosen"+strconv.Itoa(i), pushWithID(4))
		}
		if n := len(h.loader.queue.queue); n > 0 {
			t.Errorf("%d channels wait for a loader, want none", n)
		}
	})
}

func TestOneWakeUpReachesAllWorkersThatAreNeeded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var q readyQueue
		q.init()
		defer q.close()
		for range 2 {
			go q.take(nil, 1)
		}
		synctest.Wait()

		q.put(new(Channel))
		q.put(new(Channel))
		q.wake()
		synctest.Wait()
		if n := len(q.queue); n > 0 {
			t.Errorf("%d channels are left, although workers wait", n)
		}
	})
}

// Otherwise two goroutines would use one batch.
func TestAReplacedAppenderEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hangs := during("Append", 1, func(*rig) { time.Sleep(time.Minute) })
		r := newRig(t, given(local, leading(), hangs))
		a := &r.h.appender
		defer a.stop()
		r.start(storedPush())

		var hasEnded atomic.Bool
		a.running.Go(func() {
			a.run(r.h, new(batch))
			hasEnded.Store(true)
		})
		time.Sleep(2 * time.Minute)
		if !hasEnded.Load() {
			t.Error("the appender goes on after another one has taken over its batch")
		}
	})
}
