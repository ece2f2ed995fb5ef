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

// fillBacklogs stores one message in each of n keys, and returns the queries for them.
func fillBacklogs(t *testing.T, s *redis.Store, n int) (queries []store.BacklogQuery) {
	t.Helper()
	entries := firstEntries(n)
	if err := errors.Join(s.Append(t.Context(), entries)...); err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		queries = append(queries, store.BacklogQuery{Key: e.Key, Limit: 10, MaxBytes: 1000})
	}
	return queries
}

func TestDamagedKeyDoesNotFailOtherBacklogs(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	s := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}})
	queries := fillBacklogs(t, s, 5)
	c := rawClient(t, srv.Addr)
	send(t, c, "SET", "gopush:s{key 1}", "not a stream")
	send(t, c, "SET", "gopush:r{key 3}", "not a record")
	for i, r := range s.BacklogBatch(t.Context(), queries) {
		if isDamaged := i%2 == 1; isDamaged != errors.Is(r.Err, store.ErrUnavailable) || isDamaged != (len(r.Value.Messages) == 0) {
			t.Errorf("the backlog of key %d is %+v, want an error: %v", i, r, isDamaged)
		}
	}
}

// The server refuses calls for Redis keys in different slots, like a proxy that presents several
// servers as one. A store must detect such a server even if it has not appended anything yet.
func TestBacklogsWorkBehindAShardingProxy(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t, "--cluster-enabled", "yes", "--rename-command", "CLUSTER", "HIDDEN")
	c := rawClient(t, srv.Addr)
	send(t, c, "HIDDEN", "ADDSLOTSRANGE", "0", "16383")
	eventually(t, "the server takes its slots", func() bool {
		return strings.Contains(send(t, c, "HIDDEN", "INFO"), "cluster_state:ok")
	})
	cfg := redis.Config{Addresses: []string{srv.Addr}}
	queries := fillBacklogs(t, mustOpen(t, cfg), 40)
	for i, r := range mustOpen(t, cfg).BacklogBatch(t.Context(), queries) {
		if r.Err != nil || len(r.Value.Messages) != 1 || r.Value.Messages[0].Key != fmt.Sprint("key ", i) {
			t.Errorf("the backlog of key %d is %+v, want its message", i, r)
		}
	}
}
