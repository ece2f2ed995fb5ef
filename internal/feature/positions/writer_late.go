package positions

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// A latePosition is a position whose write took removalsMaxAge or longer. The node may have been
// frozen or cut off, so the write may have restored a position that another node had removed.
type latePosition struct {
	*update
	isRemoved bool
}

// markLate adds the positions of batch to w.late, where they stay until applyRemovals succeeds. The
// batch must be part of the write in progress.
func (w *writer) markLate(batch []*update) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, u := range batch {
		if u.holder.IsTemporary() {
			continue // Removals do not delete these positions.
		}
		w.late = append(w.late, latePosition{u, w.isDiscarded(u)})
	}
}

// applyRemovals reads the removals that this node has missed, and deletes the late positions that
// they cover from the store. If a removed user has subscribed again, the device's new position is
// kept only if it is higher than the late one; otherwise the late write has overwritten it.
func (w *writer) applyRemovals(ctx context.Context) error {
	if err := w.removalLog.catchUp(ctx); err != nil {
		return err
	}
	if items := w.removedLateItems(); len(items) > 0 {
		if err := timed.Items(w.cfg.Store, w.cfg.StoreTimeout).DeleteItems(ctx, items); err != nil {
			return fmt.Errorf("delete removed positions: %w", err)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.late = nil
	return nil
}

func (w *writer) removedLateItems() (items []store.Item) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.late {
		if p.isRemoved {
			items = append(items, newItem(p.slot, p.position, time.Time{}))
		}
	}
	return items
}
