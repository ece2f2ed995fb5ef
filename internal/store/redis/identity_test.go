package redis_test

import (
	"testing"

	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// TestIdentity checks that two stores have the same Identity if and only if they share their data.
func TestIdentity(t *testing.T) {
	t.Parallel()
	srv, another := server.StartRedis(t), server.StartRedis(t)
	cfg := redis.Config{Addresses: []string{srv.Addr}}
	s := mustOpen(t, cfg)
	id := s.Identity()
	if id == "" {
		t.Fatal("Identity() is empty after Open")
	}
	if got := mustOpen(t, cfg).Identity(); got != id {
		t.Errorf("Identity() = %q with the same Redis and prefix, want %q", got, id)
	}
	if got := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}, Prefix: "other:"}).Identity(); got == id || got == "" {
		t.Errorf("Identity() = %q with another prefix, want another ID than %q", got, id)
	}
	if got := mustOpen(t, redis.Config{Addresses: []string{another.Addr}}).Identity(); got == id || got == "" {
		t.Errorf("Identity() = %q with another Redis, want another ID than %q", got, id)
	}
	send(t, rawClient(t, srv.Addr), "FLUSHALL")
	eventually(t, "an emptied Redis has another ID", func() bool { return s.Identity() != id && s.Identity() != "" })
}

// TestIdentityOfThePreviousVersion opens data that lacks the random ID that Store.Identity returns.
// The store must add that ID as soon as Redis accepts writes.
func TestIdentityOfThePreviousVersion(t *testing.T) {
	t.Parallel()
	srv := server.StartRedis(t)
	c := rawClient(t, srv.Addr)
	send(t, c, "HSET", "gopush:format", "version", "1", "created", "0017979641234567890")
	send(t, c, followAbsentMaster(t)...)
	s := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}})
	if got := s.Identity(); got != "" {
		t.Errorf("Identity() = %q while there is none in Redis, want none", got)
	}
	send(t, c, "REPLICAOF", "NO", "ONE")
	eventually(t, "it gets an ID", func() bool { return s.Identity() != "" })
	if got := send(t, c, "HGET", "gopush:format", "created"); got != "0017979641234567890" {
		t.Errorf("the record begins at %s now, want it unchanged", got)
	}
}
