//go:build unix

package redis_test

import (
	"context"
	"testing"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// A deletion that no replica has is visible on the master. A repeated removal then finds nothing to
// delete, but must not succeed before the replica has the deletion.
func TestRepeatedRemovalWaitsForReplicas(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	s := mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1})
	mustPutItems(t, s, store.Item{Set: "test", Name: "a"})
	remove := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		_, err := store.RemoveDurably(ctx, s, "test", func() (int, error) {
			items, err := s.ListItems(ctx, "test", "", "", 0)
			if err != nil {
				return 0, err
			}
			return len(items), s.DeleteItems(ctx, items)
		})
		return err
	}

	replica.Pause()
	send(t, rawClient(t, master.Addr), "DEL", "gopush:h{test}", "gopush:n{test}", "gopush:e{test}")
	if n, err := s.CountItems(t.Context(), "test"); n != 0 || err != nil {
		t.Errorf("CountItems = %d, %v after the deletion, want 0", n, err)
	}
	if err := remove(200 * time.Millisecond); err == nil {
		t.Error("the removal succeeded without the replica")
	}
	replica.Resume()
	eventually(t, "the removal succeeds with the replica", func() bool { return remove(20*time.Second) == nil })
}
