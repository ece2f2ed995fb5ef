package channel_test

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/channel"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// frozenLimitStore is a store that refuses to save ID limits while isFrozen is set. Its other
// methods keep working.
type frozenLimitStore struct {
	*memory.Store
	isFrozen atomic.Bool
}

func (s *frozenLimitStore) SetLimitIn(ctx context.Context, epoch int64, node string, limit int64) (store.Epoch, error) {
	if s.isFrozen.Load() {
		return store.Epoch{}, store.ErrUnavailable
	}
	return s.Store.SetLimitIn(ctx, epoch, node, limit)
}

// openLaggingOwner returns a hub that owns all keys. Its ID limit, the highest ID that it may
// assign, is a minute behind the clock.
func openLaggingOwner(t *testing.T, backend *frozenLimitStore) (*channel.Hub, *sink) {
	t.Helper()
	h, sink := openOwner(t, backend, "owner")
	publish(t, h, push("other", "x", time.Hour))
	backend.isFrozen.Store(true)
	time.Sleep(time.Minute)
	publish(t, h, push("other", "x", 0))
	synctest.Wait()
	return h, sink
}

// A node cannot raise its ID limit, so the IDs that it normally assigns lag behind the clock.
// Meanwhile, a client that subscribes while neither the store nor the key's owner answers starts at
// an ID that is taken from the clock. Later stored messages must still get higher IDs than that, or
// the client would silently skip them.
func TestStoredMessageIsAboveEarlierStartPositionsWhileIDsLag(t *testing.T) {
	t.Parallel()
	for name, staysFrozen := range map[string]bool{"the store is back": false, "only appends work": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				backend := &frozenLimitStore{Store: memory.New(memory.Config{})}
				h, _ := openLaggingOwner(t, backend)
				backend.isFrozen.Store(false)
				relay, sinks := openHub(t, backend, 1, func(c *channel.Config) {
					c.Node, c.Owns = "relay", func(string) bool { return false }
				})
				backend.isFrozen.Store(staysFrozen)
				_, _, start := subscribe(t, relay, sinks[0], "k", 1)
				position := relay.SharedPosition()

				last := max(start, position)
				for _, r := range publish(t, h, push("k", "1", time.Hour), push("k", "2", time.Hour)) {
					if r.Err != nil || r.ID <= last {
						t.Errorf("a stored push returned %+v, want an ID above %d (start ID %d, position %d)",
							r, last, start, position)
					}
					last = max(last, r.ID)
				}
			})
		})
	}
}

// A stored message may get an ID above the node's ID limit, which is otherwise the highest ID that
// the node may assign. The node must still renew the limit afterwards, and must keep delivering the
// unstored messages of other keys in the meantime.
func TestUnstoredMessagesContinueAfterAStoredMessageAboveTheLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend := &frozenLimitStore{Store: memory.New(memory.Config{})}
		h, sink := openLaggingOwner(t, backend)
		c, _, start := subscribe(t, h, sink, "k", 1)
		subscribe(t, h, sink, "other", 2)
		for range 4096 { // enough keys to use every bucket
			publish(t, h, push(rand.Text(), "x", time.Hour))
		}
		publish(t, h, push("k", "1", time.Hour))
		if r := publish(t, h, push("other", "x", 0))[0]; r.Err != nil {
			t.Errorf("an unstored push to another key failed: %v", r.Err)
		}

		backend.isFrozen.Store(false)
		publish(t, h, push("k", "2", 0), push("k", "3", time.Hour))
		if got := textOf(sink.postedTo(c)); got != "123" {
			t.Errorf("the subscriber got %q, want 123", got)
		}
		checkChain(t, sink.postedTo(c), start)
	})
}
