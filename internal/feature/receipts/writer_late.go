package receipts

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/store"
)

// A latePosition belongs to a write that took long. The node may have been frozen or cut off, so the
// write may have restored a position that another node had removed in the meantime.
type latePosition struct {
	update
	isRemoved bool
}

// markLate remembers a batch of the write in progress until applyRemovals succeeds.
func (w *writer) markLate(batch []update) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, u := range batch {
		if u.holder.IsTemporary() {
			continue // Removals do not delete these positions.
		}
		// Take the position as it was queued, because checkAndWrite merges the stored one into u.
		w.late = append(w.late, latePosition{update{u.slot, w.writing[u.slot]}, w.isDiscarded(u)})
	}
}

// applyRemovals reads the removals that this node has missed, and deletes the late positions that
// were removed. If the user has returned, the device keeps its new position only if that is higher,
// because the late write has replaced any other.
func (w *writer) applyRemovals(ctx context.Context) error {
	if err := w.removalLog.catchUp(ctx); err != nil {
		return err
	}
	if items := w.removedLateItems(); len(items) > 0 {
		ctx, cancel := context.WithTimeout(ctx, w.cfg.StoreTimeout)
		defer cancel()
		if err := w.cfg.Store.DeleteItems(ctx, items); err != nil {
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
