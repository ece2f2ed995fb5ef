package redis_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// firstEntries returns n entries for n different keys. Each entry is the first message of its key.
func firstEntries(n int) (entries []store.Entry) {
	for i := range n {
		entries = append(entries, entry(fmt.Sprint("key ", i), 4, 0))
	}
	return entries
}

func TestAppendToManyKeysSharesScriptCalls(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	s := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}})
	mustAppend(t, s, "loads the script")
	c := rawClient(t, srv.Addr)
	send(t, c, "CONFIG", "RESETSTAT")
	if err := errors.Join(s.Append(t.Context(), firstEntries(640))...); err != nil {
		t.Fatal(err)
	}
	var calls int
	_, stats, _ := strings.Cut(send(t, c, "INFO", "commandstats"), "cmdstat_evalsha:")
	if _, err := fmt.Sscanf(stats, "calls=%d", &calls); err != nil || calls > 320 {
		t.Errorf("640 keys took %d script calls (%v), want about 10 and the health checks", calls, err)
	}
}

func TestDamagedKeyDoesNotFailOtherKeysOfAnAppend(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	s := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}})
	c := rawClient(t, srv.Addr)
	send(t, c, "HSET", "gopush:r{key 1}", "wrong", "type")
	send(t, c, "SET", "gopush:r{key 3}", "not a record")
	for i, err := range s.Append(t.Context(), firstEntries(5)) {
		if isDamaged := i%2 == 1; (err != nil) != isDamaged {
			t.Errorf("append to key %d = %v, want an error: %v", i, err, isDamaged)
		}
	}
}

// Some services present several servers as one, and refuse calls for Redis keys in different slots.
// The test imitates such a service with a Redis Cluster that hides its CLUSTER command.
func TestAppendWorksBehindAShardingProxy(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t, "--cluster-enabled", "yes", "--rename-command", "CLUSTER", "HIDDEN")
	c := rawClient(t, srv.Addr)
	send(t, c, "HIDDEN", "ADDSLOTSRANGE", "0", "16383")
	eventually(t, "the server takes its slots", func() bool {
		return strings.Contains(send(t, c, "HIDDEN", "INFO"), "cluster_state:ok")
	})
	s := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}})
	if err := errors.Join(s.Append(t.Context(), firstEntries(100))...); err != nil {
		t.Error(err)
	}
}
