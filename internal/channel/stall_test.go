package channel_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// blockingInfoStore is a store whose Info blocks until its context ends.
type blockingInfoStore struct{ *memory.Store }

func (s *blockingInfoStore) Info(ctx context.Context, key string) (store.Info, error) {
	<-ctx.Done()
	return store.Info{}, errors.Join(store.ErrUnavailable, ctx.Err())
}

func TestStalledStoreDelaysManyKeysAtMostStoreTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h, sinks := openHub(t, &blockingInfoStore{memory.New(memory.Config{})}, 1, func(c *channel.Config) { c.StoreTimeout = 2 * time.Second })
		var wg sync.WaitGroup
		for i := range 50 {
			key := fmt.Sprint(i)
			subscribe(t, h, sinks[0], key, uint32(i+1))
			wg.Go(func() {
				at := time.Now()
				publish(t, h, push(key, "live", 0))
				if took := time.Since(at); took > 2*time.Second {
					t.Errorf("the push to key %s took %v, want 2 s at most", key, took)
				}
			})
			time.Sleep(10 * time.Millisecond)
		}
		wg.Wait()
	})
}

// gatedStore is a store whose Append stores the entries at once, but returns only when the test
// sends a function on the channel "answer". That function can change the results.
type gatedStore struct {
	*memory.Store
	answer chan func([]error) []error
}

func (s *gatedStore) Append(ctx context.Context, entries []store.Entry) []error {
	results := s.Store.Append(ctx, entries)
	return (<-s.answer)(results)
}

func keepResults(results []error) []error { return results }

func makeUnknown(results []error) []error {
	for i := range results {
		results[i] = store.ErrUnknown
	}
	return results
}

// A push that does not ask for storage waits for earlier appends to its own key, but not for
// hanging appends to other keys. This holds even if the keys share a hash bucket, and even if the
// push must first read its key's last ID from the store.
func TestUnstoredPushDoesNotWaitForOtherKeys(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &gatedStore{memory.New(memory.Config{}), make(chan func([]error) []error)}
		h, sinks := openHub(t, s, 1, func(c *channel.Config) { c.StoreTimeout = time.Hour })
		var stored, behind sync.WaitGroup
		for range 2 { // the first push is being stored, and the second waits behind it
			stored.Go(func() { publish(t, h, push("busy", "stored", time.Minute)) })
			synctest.Wait()
		}
		stored.Go(func() { publish(t, h, push("other", "stored", time.Minute)) })
		synctest.Wait()
		var late atomic.Bool
		behind.Go(func() {
			publish(t, h, push("busy", "live", 0))
			late.Store(true)
		})
		synctest.Wait()
		if late.Load() {
			t.Error("the unstored push to the key that is busy did not wait for the append")
		}

		for i := range 4 * 256 { // enough keys to put several into each bucket
			key := fmt.Sprint(i)
			subscribe(t, h, sinks[0], key, uint32(i+1))
			for _, payload := range []string{"the store is asked first", "it is not"} {
				if r := publish(t, h, push(key, payload, 0))[0]; r.Err != nil || r.Subscribers != 1 {
					t.Errorf("an unstored push to key %s: %+v", key, r)
				}
			}
		}

		for range 3 { // let the three blocked appends return
			s.answer <- keepResults
		}
		stored.Wait()
		behind.Wait()
	})
}

// An append stores the message "unknown", but returns ErrUnknown. The key's next message, "live",
// is pushed with an expiry of 0, so it needs no storing. The hub must post "unknown" before "live",
// and the Prev field of "live" must be the ID of "unknown". Clients rely on Prev to detect that
// they have missed a stored message.
func TestUnstoredMessageFollowsUnknownAppend(t *testing.T) {
	t.Parallel()
	for name, between := range map[string]bool{"built together": true, "later": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := &gatedStore{memory.New(memory.Config{}), make(chan func([]error) []error)}
				h, sinks := openHub(t, s, 1, func(c *channel.Config) { c.StoreTimeout = time.Hour })
				c, _, startID := subscribe(t, h, sinks[0], "k", 1)
				var pushes sync.WaitGroup
				start := func(payload string, expire time.Duration) {
					pushes.Go(func() { publish(t, h, push("k", payload, expire)) })
					synctest.Wait()
				}
				start("first", time.Minute)
				start("unknown", time.Minute)
				if between {
					start("live", 0)
				}
				s.answer <- keepResults
				s.answer <- makeUnknown
				synctest.Wait()
				if !between {
					start("live", 0)
				}
				pushes.Wait()

				var got string
				for _, m := range sinks[0].postedTo(c) {
					got += string(m.Payload) + " "
				}
				if got != "first unknown live " {
					t.Errorf("posted %q, want first, unknown, live", got)
				}
				checkChain(t, sinks[0].postedTo(c), startID)
			})
		})
	}
}

// A push that has waited for almost all of store_timeout fails without being appended. Pushes are
// appended in batches, and a batch has the deadline of its oldest push. If the old push joined a
// batch, the newer pushes in that batch would time out with it.
func TestAPushThatWaitedTooLongFailsAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int64
		s := &appendHookStore{Store: memory.New(memory.Config{})}
		s.append = func(ctx context.Context, e []store.Entry) []error {
			takes := 200 * time.Millisecond
			if calls.Add(1) == 1 {
				takes = 1900 * time.Millisecond
			}
			select {
			case <-time.After(takes):
				return s.Store.Append(ctx, e)
			case <-ctx.Done():
				return repeatError(e, store.ErrUnknown)
			}
		}
		h, _ := openHub(t, s, 1, func(c *channel.Config) { c.StoreTimeout = 2 * time.Second })
		var pushes sync.WaitGroup
		start := func(key string, want error) {
			pushes.Go(func() {
				if r := publish(t, h, push(key, "x", time.Minute))[0]; !errors.Is(r.Err, want) {
					t.Errorf("push to %s: %v, want %v", key, r.Err, want)
				}
			})
			synctest.Wait()
		}
		start("busy", nil)
		time.Sleep(50 * time.Millisecond)
		start("busy", store.ErrUnavailable)
		time.Sleep(1800 * time.Millisecond)
		for i := range 5 {
			start(fmt.Sprint("fresh", i), nil)
		}
		pushes.Wait()
	})
}

func TestABatchIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const bound = 5 << 20 // the batch limit of 4 MiB, plus one message of 1 MiB
		var calls, limit atomic.Int64
		s := &appendHookStore{Store: memory.New(memory.Config{})}
		s.append = func(ctx context.Context, e []store.Entry) []error {
			if calls.Add(1) == 1 {
				time.Sleep(time.Second)
			}
			size := 0
			for i := range e {
				size += len(e[i].Payload)
			}
			limit.Store(max(limit.Load(), int64(size)))
			return s.Store.Append(ctx, e)
		}
		h, _ := openHub(t, s, 1, useDefaultTimeout)
		var pushes sync.WaitGroup
		for i := range 16 {
			pushes.Go(func() {
				if r := publish(t, h, push(fmt.Sprint(i), strings.Repeat("x", 1<<20), time.Minute))[0]; r.Err != nil {
					t.Error(r.Err)
				}
			})
			synctest.Wait()
		}
		pushes.Wait()
		if limit.Load() > bound {
			t.Errorf("an append had %d bytes, want %d at most", limit.Load(), bound)
		}
	})
}

// hangingStore is a store whose first append ignores its context and returns only when the test
// releases it.
type hangingStore struct {
	*memory.Store
	calls   atomic.Int64
	release chan struct{}
}

func (s *hangingStore) Append(ctx context.Context, entries []store.Entry) []error {
	results := s.Store.Append(ctx, entries)
	if s.calls.Add(1) == 1 {
		<-s.release
	}
	return results
}

// The hub stops waiting for an append that does not return within store_timeout. Each push of that
// append gets exactly one result, and other pushes are stored in the meantime.
func TestHangingAppendIsAbandoned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &hangingStore{Store: memory.New(memory.Config{}), release: make(chan struct{})}
		h, sinks := openHub(t, s, 1, func(c *channel.Config) { c.StoreTimeout = 2 * time.Second })
		c, _, startID := subscribe(t, h, sinks[0], "k", 1)
		var pushes sync.WaitGroup
		start := func(key, payload string, expire time.Duration, want error) {
			began := time.Now()
			pushes.Go(func() {
				r := publish(t, h, push(key, payload, expire))[0]
				if took := time.Since(began); !errors.Is(r.Err, want) || took > 2*time.Second {
					t.Errorf("push of %q to %s: %v after %v, want %v after 2 s at most", payload, key, r.Err, took, want)
				}
			})
			synctest.Wait()
		}
		start("k", "hangs", time.Minute, store.ErrUnknown)
		time.Sleep(time.Second)
		start("k", "live", 0, nil)
		start("other", "behind", time.Minute, nil)
		pushes.Wait()
		start("k", "next", time.Minute, nil)
		pushes.Wait()
		close(s.release)
		synctest.Wait()
		start("other", "later", time.Minute, nil)
		pushes.Wait()

		var got string
		for _, m := range sinks[0].postedTo(c) {
			got += string(m.Payload) + " "
		}
		if got != "hangs live next " {
			t.Errorf("posted %q, want hangs, live, next", got)
		}
		checkChain(t, sinks[0].postedTo(c), startID)
	})
}
