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

// frozenLimitStore is a store that refuses to save a node's ID limit (the highest ID that the node
// may assign) while isFrozen is set. Its other methods keep working.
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
// assign, is a minute in the past (IDs are timestamps).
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

// A subscriber skips messages up to its start ID, the ID that Subscribe returned. So a message that
// is to be stored must get an ID above the start ID of every subscriber.
//
// IDs are timestamps, and a node saves a limit for its IDs in the store. Here the key's owner has
// failed to raise its limit for a minute. A client subscribes at another node, and gets a start ID
// near the current time. The owner must assign higher IDs, and ignore its limit if it still cannot
// raise it.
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
					useDefaultTimeout(c)
					c.Node, c.Owns = "relay", func(string) bool { return false }
				})
				backend.isFrozen.Store(staysFrozen)
				_, _, start := subscribe(t, relay, sinks[0], "k", 1)
				position := relay.Position()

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

// In a cluster, a stored message may get an ID above the node's ID limit, but a message that needs
// no storing may not. Here the node cannot raise its limit, and a stored message for the key "k"
// exceeds it. That blocks unstored messages for "k", which would need still higher IDs.
//
// The test checks that unstored messages for other keys are still delivered, and that those for "k"
// are delivered again once the node can raise the limit.
func TestUnstoredMessagesContinueAfterAStoredMessageAboveTheLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		backend := &frozenLimitStore{Store: memory.New(memory.Config{})}
		h, sink := openLaggingOwner(t, backend)
		c, _, start := subscribe(t, h, sink, "k", 1)
		subscribe(t, h, sink, "other", 2)
		for range 4096 { // enough keys to reach every bucket of the hub's table of channels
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
