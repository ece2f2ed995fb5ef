package schedule

import (
	"context"
	"testing"

	"gopush/internal/store"
)

// listCounter counts the items that ListItems returns.
type listCounter struct {
	store.Items
	listed int
}

func (c *listCounter) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	items, err := c.Items.ListItems(ctx, set, from, to, limit)
	c.listed += len(items)
	return items, err
}

func TestListReadsOneJobMoreThanItReturns(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	writer := w.newService(w.store, 0, nil)
	for range batchJobs {
		mustPublish(t, writer, newPush("k", "", ""))
	}

	items := &listCounter{Items: w.store}
	pushes, more, err := w.newService(items, 0, nil).List(t.Context(), "k", "", 20)
	if len(pushes) != 20 || !more || err != nil {
		t.Fatalf("List = %d pushes, %v, %v; want 20, true", len(pushes), more, err)
	}
	if items.listed != 21 {
		t.Errorf("List read %d jobs, want 21", items.listed)
	}
}
