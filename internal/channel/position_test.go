package channel_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// unhealthyStore is a store that can report itself as unhealthy.
type unhealthyStore struct {
	*memory.Store
	isDown atomic.Bool
}

func (s *unhealthyStore) Healthy() error {
	if s.isDown.Load() {
		return store.ErrUnavailable
	}
	return nil
}

// Message IDs are timestamps, and Hub.Position returns the ID that stands for the present moment.
// That ID must advance with the clock even on a node that gets no pushes. Otherwise a client that
// resumes from the ID would get old messages that were pushed on other nodes.
func TestPositionOfAnIdleNode(t *testing.T) {
	t.Parallel()
	clock, backend := newClock(), &unhealthyStore{Store: memory.New(memory.Config{})}
	h, _ := openHub(t, backend, 1, func(c *channel.Config) { clock.install(c); c.Owns = func(string) bool { return true } })
	for _, expire := range []time.Duration{0, time.Minute} {
		publish(t, h, push("k", "before", time.Minute))
		clock.advance(time.Hour)
		backend.isDown.Store(true)
		if position := h.Position(); position >= clock.id()-message.IDAt(time.Unix(1, 0)) {
			t.Errorf("Position = %d while the store is down: IDs of other nodes fall behind the clock", position)
		}
		backend.isDown.Store(false)
		position := h.Position()
		if old := clock.id() - message.IDAt(time.Unix(1, 0)); position < old {
			t.Errorf("after an hour without a push Position = %d, want at least %d, a second ago", position, old)
		}
		if r := publish(t, h, push("k", "after", expire))[0]; r.Err != nil || r.ID <= position {
			t.Errorf("Position = %d, and the next ID %d (%v)", position, r.ID, r.Err)
		}
	}
}

// Message IDs are timestamps. Before a cluster node has assigned any ID, Hub.Position returns the
// ID for the current time, and the node's first message then gets a higher ID.
func TestPositionBeforeTheFirstID(t *testing.T) {
	t.Parallel()
	h, _ := openHub(t, memory.New(memory.Config{}), 1, func(c *channel.Config) { c.Owns = func(string) bool { return true } })
	before := message.IDAt(time.Now().Add(-time.Second))
	position := h.Position()
	if r := publish(t, h, push("k", "first", time.Minute))[0]; r.Err != nil || position < before || r.ID <= position {
		t.Errorf("Position = %d, want at least %d and below the first ID, %d (%v)", position, before, r.ID, r.Err)
	}
}

// datedStore is a store whose record of empty keys begins at its last loss, or 30 days ago.
type datedStore struct {
	*memory.Store
	now  func() int64
	loss atomic.Int64
}

func (s *datedStore) Created() int64 { return s.loss.Load() }

func (s *datedStore) Info(ctx context.Context, key string) (store.Info, error) {
	info, err := s.Store.Info(ctx, key)
	info.Since = max(s.Created(), s.now()-int64(30*24*time.Hour/message.IDTick))
	return info, err
}

func TestFreshPositionOfAnIdleSingleNodeHasNoGap(t *testing.T) {
	t.Parallel()
	for idle, hasLoss := range map[time.Duration]bool{time.Minute: true, 40 * 24 * time.Hour: false} {
		clock := newClock()
		backend := &datedStore{Store: memory.New(memory.Config{}), now: clock.id}
		h, _ := openHub(t, backend, 1, func(c *channel.Config) { clock.install(c) })
		clock.advance(idle)
		if hasLoss {
			backend.loss.Store(clock.id())
		}
		clock.advance(time.Second)

		position := h.Position()
		if page, err := h.Resume(t.Context(), "k", position); err != nil || page.HasGap() {
			t.Errorf("after %v, Resume from a fresh position = %+v, %v, want no gap", idle, page, err)
		}
		if r := publish(t, h, push("k", "next", 0))[0]; r.Err != nil || r.ID <= position {
			t.Errorf("after %v, Position = %d, and the next ID is %d (%v)", idle, position, r.ID, r.Err)
		}
	}
}
