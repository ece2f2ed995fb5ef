package users

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// notes saves items in the background, so that accepting a credential never waits for the store.
type notes struct {
	cfg      *Config
	failures failures      // owned by run
	added    chan struct{} // capacity 1; wakes run

	mu      sync.Mutex
	unsaved map[[2]string]store.Item // by set and name; further items are dropped at maxUnsaved
}

func newNotes(cfg *Config) *notes {
	return &notes{
		cfg: cfg, added: make(chan struct{}, 1), unsaved: map[[2]string]store.Item{},
		failures: failures{log: cfg.Log, failed: "the use of new tokens cannot be saved", recovered: "the use of new tokens is saved again"},
	}
}

// add queues an item. It does not block.
func (n *notes) add(item store.Item) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.unsaved) < maxUnsaved {
		n.unsaved[[2]string{item.Set, item.Name}] = item
	}
	sleep.Signal(n.added)
}

// find returns the items in the queue for which the function "selects" returns true.
func (n *notes) find(selects func(*store.Item) bool) (found []store.Item) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, item := range n.unsaved {
		if selects(&item) {
			found = append(found, item)
		}
	}
	return found
}

// run saves the items until ctx ends, and then once more.
func (n *notes) run(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-n.added:
		case <-ctx.Done():
		}
		for ctx.Err() == nil {
			err := n.save(ctx)
			n.failures.report(ctx, err)
			if err == nil {
				break
			}
			_ = sleep.For(ctx, saveInterval)
		}
		_ = sleep.For(ctx, notesPause)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalSaveTimeout)
	defer cancel()
	_ = n.save(ctx)
}

// notesPause is the time between two writes, in which further items are collected.
const notesPause = 100 * time.Millisecond

// save writes the queued items. An item stays in the queue until it is stored.
func (n *notes) save(ctx context.Context) error {
	n.mu.Lock()
	all := slices.Collect(maps.Values(n.unsaved))
	n.mu.Unlock()
	for items := range slices.Chunk(all, itemsPerCall) {
		if err := timed.Items(n.cfg.Store, n.cfg.StoreTimeout).PutItems(ctx, items); err != nil {
			return err
		}
		n.forget(items)
	}
	return nil
}

func (n *notes) forget(saved []store.Item) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, item := range saved {
		if id := [2]string{item.Set, item.Name}; n.unsaved[id].Version == item.Version {
			delete(n.unsaved, id)
		}
	}
}
