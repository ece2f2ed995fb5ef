package schedule

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestFrozenLeaderLeavesNoMessageOfAnErasedUser(t *testing.T) {
	t.Parallel()
	t.Run("with results", func(t *testing.T) { testFrozenLeader(t, nil) })
	t.Run("unknown outcome", func(t *testing.T) { testFrozenLeader(t, message.ErrUnknown) })
}

// testFrozenLeader freezes a leader in a push, which is then stored and returns pushErr.
func testFrozenLeader(t *testing.T, pushErr error) {
	w := newWorld(t, "memory")
	leader, other := w.newService(w.store, 0, nil), w.newService(w.store, 0, nil)
	leader.cfg.Delete = w.store.Delete
	wasFrozen := false
	leader.cfg.Publish = func(ctx context.Context, pushes []message.Push) (results []message.Result) {
		if wasFrozen {
			return []message.Result{{ID: must(w.store.Info(ctx, pushes[0].Key)).Last, Duplicate: true}}
		}
		wasFrozen = true
		// The leader has read its jobs, and is frozen while another node serves two requests.
		must(0, other.Erase(ctx, []string{"#ada"}, func(string) bool { return true }, must(other.LastVersion(ctx))))
		mustPublish(t, other, newPush("replaced", "name", "next"))
		w.advance(time.Minute)
		for _, p := range pushes {
			must(0, w.append(p))
			result := message.Result{Err: pushErr}
			if pushErr == nil {
				result.ID = must(w.store.Info(ctx, p.Key)).Last
			}
			results = append(results, result)
		}
		return results
	}
	want := map[string]int{"erased#ada": 0, "replaced": 1, "untouched": 1}
	for key := range want {
		mustPublish(t, other, newPush(key, "name", "reminder"))
	}
	w.advance(time.Second)
	if err := leader.fireDue(t.Context()); err != nil && !errors.Is(err, pushErr) {
		t.Fatal(err)
	}
	for key, count := range want {
		if got := w.stored(key); len(got) != count {
			t.Errorf("the key %q has %q, want %d messages", key, got, count)
		}
	}
}

func TestRetractSparesALaterJobOfTheSameName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "memory")
	s := w.newService(w.store, 0, w.append)
	for _, name := range []string{"a", "b"} {
		push := newPush("k", name, "old")
		push.IdemKey = []byte(name)
		mustPublish(t, s, push)
	}
	mustPublish(t, s, newPush("k", "b", "new"))

	must(0, s.Retract(t.Context(), "k", [][]byte{[]byte("a"), []byte("b"), []byte("unused")}))
	w.advance(time.Minute)
	must(0, s.fireDue(t.Context()))
	if got := w.stored("k"); !slices.Equal(got, []string{"new"}) {
		t.Errorf("the key has %q, want only the new message", got)
	}
}
