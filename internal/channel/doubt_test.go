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

// leaving is a store that stores the message "unknown" and reports an unknown outcome for it. It is
// then unreachable until the test clears its away flag.
type leaving struct {
	*memory.Store
	away atomic.Bool
}

func (s *leaving) Append(ctx context.Context, e []store.Entry) []error {
	switch {
	case s.away.Load():
		return all(e, store.ErrUnavailable)
	case string(e[0].Payload) == "unknown":
		s.Store.Append(ctx, e)
		s.away.Store(true)
		return all(e, store.ErrUnknown)
	}
	return s.Store.Append(ctx, e)
}

func (s *leaving) Info(ctx context.Context, key string) (store.Info, error) {
	if s.away.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.Store.Info(ctx, key)
}

func (s *leaving) Own(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	if s.away.Load() {
		return store.Info{}, store.ErrUnavailable
	}
	return s.Store.Own(ctx, key, owner)
}

func (s *leaving) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	if s.away.Load() {
		return nil, store.ErrUnavailable
	}
	return s.Store.Range(ctx, key, from, to, reverse, limit, maxBytes)
}

// An append has an unknown outcome, and the store is then unreachable. Unstored messages are still
// delivered, with IDs below that of the append's message. If that message was stored, it is emitted
// after them. With higher IDs they would hide it from subscribers, although a retry of its push
// would report it as stored.
func TestLiveMessagesLeaveRoomForTheUnknownOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &leaving{Store: memory.New(memory.Config{})}
		h, sinks := open(t, s, 1, nil)
		c, _, startID := subscribe(t, h, sinks[0], "k", 1)
		want := "first "
		publish(t, h, push("k", "first", time.Minute))
		time.Sleep(time.Millisecond)
		if r := publish(t, h, push("k", "unknown", time.Minute))[0]; !errors.Is(r.Err, store.ErrUnknown) {
			t.Fatalf("the push of which nothing is known: %v", r.Err)
		}
		for i := range 20 {
			time.Sleep(time.Second)
			payload := fmt.Sprint("live", i)
			if r := publish(t, h, push("k", payload, 0))[0]; r.Err != nil || r.Subscribers != 1 {
				t.Errorf("push of %s while the store is away: %+v", payload, r)
			}
			want += payload + " "
		}
		s.away.Store(false)
		for _, payload := range []string{"next", "last"} {
			if r := publish(t, h, push("k", payload, time.Minute))[0]; r.Err != nil {
				t.Errorf("push of %s when the store is back: %v", payload, r.Err)
			}
		}
		want += "unknown next last"
		var got []string
		for _, m := range sinks[0].of(c) {
			got = append(got, string(m.Payload))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("posted %q, want %q", got, want)
		}
		checkChain(t, sinks[0].of(c), startID)
	})
}

// If no ID is left below a message with an unknown outcome, an unstored push fails. A higher ID
// would hide that message from subscribers.
func TestALiveMessageFailsRatherThanHideTheUnknownOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &leaving{Store: memory.New(memory.Config{})}
		h, sinks := open(t, s, 1, nil)
		c, _, _ := subscribe(t, h, sinks[0], "k", 1)
		publish(t, h, push("k", "first", time.Minute))
		// The clock stands still, so this push gets the very next ID and leaves no unused ID below
		// it.
		publish(t, h, push("k", "unknown", time.Minute))
		if r := publish(t, h, push("k", "live", 0))[0]; !errors.Is(r.Err, store.ErrUnavailable) {
			t.Errorf("a live-only push for which there is no room: %+v, want ErrUnavailable", r)
		}
		s.away.Store(false)
		time.Sleep(time.Second)
		publish(t, h, push("k", "live again", 0))
		var got []string
		for _, m := range sinks[0].of(c) {
			got = append(got, string(m.Payload))
		}
		if want := "first unknown live again"; strings.Join(got, " ") != want {
			t.Errorf("posted %q, want %q", got, want)
		}
	})
}

// A message with an unknown outcome reaches the subscribers even if no push follows it.
func TestTheUnknownOneComesThoughNothingFollows(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &leaving{Store: memory.New(memory.Config{})}
		h, sinks := open(t, s, 1, nil)
		c, _, startID := subscribe(t, h, sinks[0], "k", 1)
		publish(t, h, push("k", "unknown", time.Minute))
		time.Sleep(10 * time.Second)
		if got := sinks[0].of(c); len(got) != 0 {
			t.Errorf("posted %v while the store is away", got)
		}
		s.away.Store(false)
		time.Sleep(10 * time.Second)
		checkChain(t, sinks[0].of(c), startID)
		if got := sinks[0].of(c); len(got) != 1 {
			t.Errorf("posted %v when the store is back, want what it had", got)
		}
	})
}

// stalling is a store whose appends block regardless of their context, while reads still work.
type stalling struct {
	*memory.Store
	goOn chan struct{}
}

func (s *stalling) Append(ctx context.Context, e []store.Entry) []error {
	<-s.goOn
	return s.Store.Append(context.WithoutCancel(ctx), e)
}

// exclusive is a store that is not shared: it hides the methods of store.Epochs.
type exclusive struct {
	store.Store
	store.IDLimits
}

// An abandoned append may still succeed until its call returns. Until then, a read that does not
// find its message proves nothing, so unstored messages keep getting IDs below that message's.
func TestLiveMessagesLeaveRoomForWhatIsStillBeingStored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &stalling{Store: memory.New(memory.Config{}), goOn: make(chan struct{}, 1)}
		h, sinks := open(t, exclusive{s, s.Store}, 1, nil)
		defer close(s.goOn)
		c, _, startID := subscribe(t, h, sinks[0], "k", 1)
		s.goOn <- struct{}{}
		publish(t, h, push("k", "first", time.Minute))
		time.Sleep(time.Millisecond)
		if r := publish(t, h, push("k", "unknown", time.Minute))[0]; !errors.Is(r.Err, store.ErrUnknown) {
			t.Fatalf("the push of which nothing is known: %v", r.Err)
		}
		for range 3 {
			time.Sleep(time.Second)
			if r := publish(t, h, push("k", "live", 0))[0]; r.Err != nil {
				t.Errorf("live-only push while an append is under way: %v", r.Err)
			}
		}
		s.goOn <- struct{}{} // the append succeeds after all
		synctest.Wait()
		if r := publish(t, h, push("k", "live again", 0))[0]; r.Err != nil {
			t.Errorf("live-only push when it has come back: %v", r.Err)
		}
		var got []string
		for _, m := range sinks[0].of(c) {
			got = append(got, string(m.Payload))
		}
		if want := "first live live live unknown live again"; strings.Join(got, " ") != want {
			t.Errorf("posted %q, want %q", got, want)
		}
		checkChain(t, sinks[0].of(c), startID)
	})
}
