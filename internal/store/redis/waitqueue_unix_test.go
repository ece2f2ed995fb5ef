//go:build unix

package redis_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// infoNumber returns the number that follows prefix in the INFO of a server, or 0.
func infoNumber(t *testing.T, addr, prefix string) (n int) {
	t.Helper()
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableCache: true, ForceSingleClient: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	info, err := c.Do(t.Context(), c.B().Info().Section("all").Build()).ToString()
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(info, prefix)
	fmt.Sscanf(rest, "%d", &n)
	return n
}

func TestWritesToManySlotsShareOneWait(t *testing.T) {
	t.Parallel()
	// The long timeout prevents a failover on a busy machine.
	cluster := server.StartRedisCluster(t, true, "--cluster-node-timeout", "60000")
	s := mustOpen(t, redis.Config{Addresses: cluster.Addrs(), WaitReplicas: 1})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var keys []string
	var entries []store.Entry
	for i := range 300 {
		keys = append(keys, fmt.Sprint("k", i))
		entries = append(entries, entry(keys[i], message.IDAt(time.Now()), 0))
	}
	for i, err := range s.Append(ctx, entries) {
		if err != nil {
			t.Fatalf("Append to %q: %v", keys[i], err)
		}
	}
	if n, err := s.DeleteKeys(ctx, append(keys, "unknown")); n != len(keys) || err != nil {
		t.Fatalf("DeleteKeys = %d, %v, want %d", n, err, len(keys))
	}
	for _, master := range cluster.Masters {
		// About four WAITs are expected: Append and DeleteKeys each send their batch twice, because
		// the server has not cached their scripts at the first attempt.
		if n := infoNumber(t, master.Addr, "cmdstat_wait:calls="); n < 2 || n > 10 {
			t.Errorf("%s ran WAIT %d times for two batches, want 2 to 10", master.Addr, n)
		}
	}
}

func TestConcurrentWritesShareWaits(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	s := mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const writes = 500
	var started, ended sync.WaitGroup
	replica.Pause()
	started.Add(writes)
	for i := range writes {
		ended.Go(func() {
			started.Done()
			if _, err := s.Ack(ctx, fmt.Sprint("k", i), "g", 4); err != nil {
				t.Errorf("Ack: %v", err)
			}
		})
	}
	started.Wait()
	eventually(t, "a write waits for the replica", func() bool { return infoNumber(t, master.Addr, "blocked_clients:") > 0 })
	replica.Resume()
	ended.Wait()
	if n := infoNumber(t, master.Addr, "cmdstat_wait:calls="); n > writes/2 {
		t.Errorf("Redis ran WAIT %d times for %d concurrent writes, want far fewer", n, writes)
	}
}
