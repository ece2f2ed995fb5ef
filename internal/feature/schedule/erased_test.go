package schedule

import (
	"context"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestFrozenLeaderLeavesNoMessageOfAnErasedUser(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	leader, other := w.newService(w.store, 0, nil), w.newService(w.store, 0, nil)
	leader.cfg.Delete = w.store.Delete
	leader.cfg.Publish = func(ctx context.Context, pushes []message.Push) (receipts []message.Receipt) {
		// The leader has read its jobs, and is frozen while another node serves two requests.
		must(0, other.EraseUser(ctx, "ada", []string{"erased"}, func(string) []string { return nil }))
		mustPublish(t, other, newPush("replaced", "name", "next"))
		w.advance(time.Minute)
		for _, p := range pushes {
			must(0, w.append(p))
			receipts = append(receipts, message.Receipt{ID: must(w.store.Info(ctx, p.Key)).Last})
		}
		return receipts
	}
	want := map[string]int{"erased": 0, "replaced": 1, "untouched": 1}
	for key := range want {
		mustPublish(t, other, newPush(key, "name", "reminder"))
	}
	w.advance(time.Second)
	must(0, leader.fireDue(t.Context()))
	for key, count := range want {
		if got := w.stored(key); len(got) != count {
			t.Errorf("the key %q has %q, want %d messages", key, got, count)
		}
	}
}
