package channel_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// outageStore is a store that stores the message "unknown" and reports an unknown outcome for it.
// It is then unreachable until the test clears isDown.
type outageStore struct {
	*memory.Store
	isDown atomic.Bool
}

func (s *outageStore) Append(ctx context.Context, e []store.Entry) []error {
	switch {
	case s.isDown.Load():
		return repeatError(e, store.ErrUnavailable)
	case string(e[0].Payload) == "unknown":
		s.Store.Append(ctx, e)
		s.isDown.Store(true)
		return repeatError(e, store.ErrUnknown)
	}
	return s.Store.Append(ctx, e)
}

func (s *outageStore) Info(ctx context.Context, key string) (store.Info, error) {
	if s.isDown.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.Store.Info(ctx, key)
}

func (s *outageStore) ClaimKey(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	if s.isDown.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.Store.ClaimKey(ctx, key, owner)
}

func (s *outageStore) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	if s.isDown.Load() {
		return nil, store.ErrUnavailable
	}
	return s.Store.Range(ctx, key, from, to, reverse, limit, maxBytes)
}

// An append has an unknown outcome, and the store is then unreachable. Unstored messages are still
// delivered, with IDs below the ID of the appended message. If that message turns out to be stored,
// it is emitted after the unstored messages. If they had higher IDs, it could no longer be emitted
// in order. Subscribers would then miss it, although a retry of its push would report it as stored.
func TestUnstoredIDsStayBelowUnknownAppend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &outageStore{Store: memory.New(memory.Config{})}
		h, sinks := openHub(t, s, 1, nil)
		c, _, startID := subscribe(t, h, sinks[0], "k", 1)
		want := "first "
		publish(t, h, push("k", "first", time.Minute))
		time.Sleep(time.Millisecond)
		if r := publish(t, h, push("k", "unknown", time.Minute))[0]; !errors.Is(r.Err, store.ErrUnknown) {
			t.Fatalf("the push returned %v, want ErrUnknown", r.Err)
		}
		for i := range 20 {
			time.Sleep(time.Second)
			payload := fmt.Sprint("live", i)
			if r := publish(t, h, push("k", payload, 0))[0]; r.Err != nil || r.Subscribers != 1 {
				t.Errorf("push of %s while the store is down: %+v", payload, r)
			}
			want += payload + " "
		}
		s.isDown.Store(false)
		for _, payload := range []string{"next", "last"} {
			if r := publish(t, h, push("k", payload, time.Minute))[0]; r.Err != nil {
				t.Errorf("push of %s when the store is back: %v", payload, r.Err)
			}
		}
		want += "unknown next last"
		var got []string
		for _, m := range sinks[0].postedTo(c) {
			got = append(got, string(m.Payload))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("posted %q, want %q", got, want)
		}
		checkChain(t, sinks[0].postedTo(c), startID)
	})
}

// An unstored push fails if no ID is free below the ID of a message with an unknown outcome. With a
// higher ID, it would make subscribers miss that message.
func TestUnstoredPushFailsWithoutIDBelowUnknownAppend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &outageStore{Store: memory.New(memory.Config{})}
		h, sinks := openHub(t, s, 1, nil)
		c, _, _ := subscribe(t, h, sinks[0], "k", 1)
		publish(t, h, push("k", "first", time.Minute))
		// The clock stands still, so this push gets the very next ID and leaves no unused ID below
		// it.
		publish(t, h, push("k", "unknown", time.Minute))
		if r := publish(t, h, push("k", "live", 0))[0]; !errors.Is(r.Err, store.ErrUnavailable) {
			t.Errorf("an unstored push for which there is no room: %+v, want ErrUnavailable", r)
		}
		s.isDown.Store(false)
		time.Sleep(time.Second)
		publish(t, h, push("k", "live again", 0))
		var got []string
		for _, m := range sinks[0].postedTo(c) {
			got = append(got, string(m.Payload))
		}
		if want := "first unknown live again"; strings.Join(got, " ") != want {
			t.Errorf("posted %q, want %q", got, want)
		}
	})
}

// A message with an unknown outcome reaches the subscribers even if no push follows it.
func TestUnknownAppendIsEmittedWithoutAnotherPush(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &outageStore{Store: memory.New(memory.Config{})}
		h, sinks := openHub(t, s, 1, nil)
		c, _, startID := subscribe(t, h, sinks[0], "k", 1)
		publish(t, h, push("k", "unknown", time.Minute))
		time.Sleep(10 * time.Second)
		if got := sinks[0].postedTo(c); len(got) != 0 {
			t.Errorf("posted %v while the store is down", got)
		}
		s.isDown.Store(false)
		time.Sleep(10 * time.Second)
		checkChain(t, sinks[0].postedTo(c), startID)
		if got := sinks[0].postedTo(c); len(got) != 1 {
			t.Errorf("posted %v when the store is back, want the stored message", got)
		}
	})
}

// blockingStore is a store whose appends block regardless of their context, while reads still work.
type blockingStore struct {
	*memory.Store
	proceed chan struct{}
}

func (s *blockingStore) Append(ctx context.Context, e []store.Entry) []error {
	<-s.proceed
	return s.Store.Append(context.WithoutCancel(ctx), e)
}

// unsharedStore is a store that is not shared: it hides the methods of store.Epochs.
type unsharedStore struct {
	store.Store
	store.IDLimits
}

// An append that has timed out may still succeed as long as its call has not returned. Until then,
// a read that does not find the appended message proves nothing. So unstored messages keep getting
// IDs below the ID of that message.
func TestUnstoredIDsStayBelowBlockedAppend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &blockingStore{Store: memory.New(memory.Config{}), proceed: make(chan struct{}, 1)}
		h, sinks := openHub(t, unsharedStore{s, s.Store}, 1, nil)
		defer close(s.proceed)
		c, _, startID := subscribe(t, h, sinks[0], "k", 1)
		s.proceed <- struct{}{}
		publish(t, h, push("k", "first", time.Minute))
		time.Sleep(time.Millisecond)
		if r := publish(t, h, push("k", "unknown", time.Minute))[0]; !errors.Is(r.Err, store.ErrUnknown) {
			t.Fatalf("the push returned %v, want ErrUnknown", r.Err)
		}
		for range 3 {
			time.Sleep(time.Second)
			if r := publish(t, h, push("k", "live", 0))[0]; r.Err != nil {
				t.Errorf("unstored push while an append is in progress: %v", r.Err)
			}
		}
		s.proceed <- struct{}{} // the append succeeds after all
		synctest.Wait()
		if r := publish(t, h, push("k", "live again", 0))[0]; r.Err != nil {
			t.Errorf("unstored push after the append has returned: %v", r.Err)
		}
		var got []string
		for _, m := range sinks[0].postedTo(c) {
			got = append(got, string(m.Payload))
		}
		if want := "first live live live unknown live again"; strings.Join(got, " ") != want {
			t.Errorf("posted %q, want %q", got, want)
		}
		checkChain(t, sinks[0].postedTo(c), startID)
	})
}
