package backends_test

import (
	"context"
	"maps"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/backends"
	"gopush/internal/base/fair"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// node is the gateway and the store of a Keeper. It counts the calls of the store.
type node struct {
	store.Items

	mu            sync.Mutex
	backends      map[fair.Address]time.Time
	needsBackends bool
	writeErr      error
	reads, writes int
}

func (n *node) Backends() map[fair.Address]time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.backends)
}

func (n *node) NeedsBackends() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.needsBackends
}

func (n *node) AddBackend(from fair.Address, until time.Time) {
	n.change(func() { n.backends[from] = until })
}

func (n *node) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	n.change(func() { n.reads++ })
	return n.Items.ListItems(ctx, set, from, to, limit)
}

func (n *node) PutItems(ctx context.Context, items []store.Item) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.writes++
	if n.writeErr != nil {
		return n.writeErr
	}
	return n.Items.PutItems(ctx, items)
}

func (n *node) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// wantCalls lets ten seconds pass, and checks the calls of the store in that time.
func (n *node) wantCalls(t *testing.T, when string, reads, writes int) {
	t.Helper()
	time.Sleep(10 * time.Second)
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.reads != reads || n.writes != writes {
		t.Errorf("%s: %d reads and %d writes, want %d and %d", when, n.reads, n.writes, reads, writes)
	}
	n.reads, n.writes = 0, 0
}

func TestStoreIsUsedOnlyForNewAddressesAndOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(memory.Config{})
		defer s.Close()
		n := &node{Items: s, backends: map[fair.Address]time.Time{}}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() { backends.New(n, n).Run(ctx) })
		n.wantCalls(t, "without backends", 0, 0)

		address, until := fair.Address{1}, time.Now().Add(24*time.Hour)
		n.AddBackend(address, until)
		n.wantCalls(t, "with a new backend", 0, 1)
		n.AddBackend(address, until.Add(time.Minute))
		n.wantCalls(t, "after a minute of activity", 0, 0)

		n.change(func() { n.writeErr = store.ErrUnavailable })
		n.AddBackend(address, until.Add(time.Hour))
		n.wantCalls(t, "while the renewal fails", 0, 10)
		n.change(func() { n.writeErr = nil })
		n.wantCalls(t, "when the store works again", 0, 1)

		n.change(func() {
			clear(n.backends)
			n.needsBackends = true
		})
		n.wantCalls(t, "while the gateway needs the addresses", 2, 0)
		if got := n.Backends()[address]; !got.Equal(until.Add(time.Hour)) {
			t.Errorf("the loaded address lasts until %v, want %v", got, until.Add(time.Hour))
		}
	})
}
