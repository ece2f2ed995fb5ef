package channel_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// asyncResult records the results that Hub.Start passes to its callback.
type asyncResult struct {
	results chan []message.Result
	// gets a value for each call of Sink.Flush that follows the callback of Start
	flushed chan bool
	isDone  atomic.Bool
}

func newAsyncResult(s *sink) *asyncResult {
	l := &asyncResult{results: make(chan []message.Result, 1), flushed: make(chan bool, 100)}
	s.onFlush = func() {
		if l.isDone.Load() {
			l.flushed <- true
		}
	}
	return l
}

func (l *asyncResult) done(r []message.Result) {
	l.isDone.Store(true)
	l.results <- r
}

func TestStartReturnsImmediateResults(t *testing.T) {
	t.Parallel()
	h, sinks := openHub(t, memory.New(memory.Config{}), 2, nil)
	flushes := make(chan bool, 2)
	sinks[1].onFlush = func() { flushes <- true }
	c, _, _ := subscribe(t, h, sinks[1], "k", 1)
	publish(t, h, push("k", "loads the key", 0))
	<-flushes

	pushes := []message.Push{push("k", "a", 0), push("nobody", "b", 0), push("", "c", 0)}
	got, posted := h.Start(sinks[0].id, pushes, func([]message.Result) { t.Error("the callback was called, too") })
	if len(got) != 3 || got[0].Subscribers != 1 || got[0].Err != nil || got[1].Err != nil || got[2].Err == nil {
		t.Errorf("Start = %+v, want a result with one subscriber, one with none, and an error", got)
	}
	h.Flush(posted)
	if len(flushes) != 1 || len(sinks[1].postedTo(c)) != 2 {
		t.Errorf("%d messages posted, the sink flushed %d times; want 2 and 1", len(sinks[1].postedTo(c)), len(flushes))
	}
}

// heldAppendStore is a store whose Append blocks until the test closes the Go channel "proceed".
type heldAppendStore struct {
	*memory.Store
	proceed chan struct{}
}

func (s heldAppendStore) Append(ctx context.Context, entries []store.Entry) []error {
	<-s.proceed
	return s.Store.Append(ctx, entries)
}

func TestStartDeliversLaterResultsToCallback(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name   string
		pushes []message.Push
	}{
		{"stored", []message.Push{push("k", "a", time.Minute)}},
		{"unstored after a stored push", []message.Push{push("k", "a", time.Minute), push("k", "b", 0)}},
		{"one of many", []message.Push{push("x", "a", 0), push("k", "b", time.Minute), push("", "c", 0)}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			backend := heldAppendStore{memory.New(memory.Config{}), make(chan struct{})}
			h, sinks := openHub(t, backend, 1, nil)
			l := newAsyncResult(sinks[0])
			got, posted := h.Start(sinks[0].id, row.pushes, l.done)
			// Unblock the store only after Start has returned. Otherwise the push might finish so
			// early that Start returns the results itself instead of calling the callback.
			close(backend.proceed)
			if got != nil {
				t.Fatalf("Start = %+v at once", got)
			}
			h.Flush(posted)
			got = <-l.results
			<-l.flushed
			for i, p := range row.pushes {
				if bad := got[i].Err != nil || got[i].ID == 0; bad != (p.Key == "") || got[i].Stored != (p.Expire > 0) {
					t.Errorf("result %d = %+v of push %+v", i, got[i], p)
				}
			}
		})
	}
}

// unreadableStore is a store whose Info and ClaimKey always fail.
type unreadableStore struct{ *memory.Store }

func (unreadableStore) Info(context.Context, string) (store.Info, error) {
	return store.Info{}, store.ErrUnavailable
}

func (unreadableStore) ClaimKey(context.Context, string, store.Owner) (store.Info, error) {
	return store.Info{}, store.ErrUnavailable
}

// If a push fails before it is written to the store, the caller of Hub.Start still gets a result.
// If the result arrives through the callback, the hub then calls Flush on the caller's sink.
func TestStartReportsFailures(t *testing.T) {
	t.Parallel()
	h, sinks := openHub(t, unreadableStore{memory.New(memory.Config{})}, 1, nil)
	// If a key has a subscriber, the hub must read the key from the store before it appends to it.
	// In this test, that read fails.
	subscribe(t, h, sinks[0], "k", 1)
	l := newAsyncResult(sinks[0])
	got, posted := h.Start(sinks[0].id, []message.Push{push("k", "a", time.Minute), push("k", "b", time.Minute)}, l.done)
	h.Flush(posted)
	// Start returns the results if the pushes have already failed. Otherwise it returns nil, and
	// the results arrive through the callback.
	if got == nil {
		got = <-l.results
		<-l.flushed
	}
	if got[0].Err == nil || got[1].Err == nil {
		t.Errorf("results %+v, want errors", got)
	}
}

// Pushes to one key reach subscribers in the order of the Hub.Start calls, even if the caller does
// not wait for each push to complete.
func TestStartedPushesOfAKeyKeepTheirOrder(t *testing.T) {
	t.Parallel()
	const calls = 300
	h, sinks := openHub(t, memory.New(memory.Config{}), 1, nil)
	c, _, _ := subscribe(t, h, sinks[0], "k", 1)
	var wg sync.WaitGroup
	wg.Add(calls)
	for i := range calls {
		expire := time.Duration(i*7%3) * time.Minute
		done := func([]message.Result) { wg.Done() }
		got, posted := h.Start(sinks[0].id, []message.Push{push("k", fmt.Sprint(i), expire)}, done)
		if got != nil {
			wg.Done()
		}
		h.Flush(posted)
	}
	wg.Wait()
	for i, m := range sinks[0].postedTo(c) {
		if string(m.Payload) != fmt.Sprint(i) {
			t.Fatalf("message %d is %s", i, m.Payload)
		}
	}
}

func TestAStartedPushAllocatesItsCall(t *testing.T) {
	h, sinks := openHub(t, memory.New(memory.Config{}), 1, nil)
	pushes := []message.Push{push("nobody", "a", 0)}
	done := func([]message.Result) {}
	if n := testing.AllocsPerRun(1000, func() { h.Start(sinks[0].id, pushes, done) }); n > 1 {
		t.Errorf("%v allocations, want at most 1", n)
	}
}
