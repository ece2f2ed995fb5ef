package redis_test

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

func TestLagOfALongBacklogReadsFewMessages(t *testing.T) {
	t.Parallel()
	srv, ctx := server.StartRedis(t), t.Context()
	s, c := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}}), rawClient(t, srv.Addr)
	var entries []store.Entry
	for id, prev := message.IDAt(time.Now()), int64(0); len(entries) < 2000; id, prev = id+message.IDStep, id {
		entries = append(entries, entry("k", id, prev))
	}
	if err := errors.Join(append(s.Append(ctx, entries), s.CreateGroup(ctx, "k", "g", 0, false))...); err != nil {
		t.Fatal(err)
	}
	_, err := s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "g", Consumer: "c", Count: 10})
	if err := errors.Join(err, c.Do(ctx, c.B().ConfigResetstat().Build()).Error()); err != nil {
		t.Fatal(err)
	}

	if groups, err := s.GroupsOf(ctx, "k"); err != nil || groups[0].Lag != 1990 {
		t.Fatalf("GroupsOf = %+v, %v, want a lag of 1990", groups, err)
	}
	stats, err := c.Do(ctx, c.B().Info().Section("commandstats").Build()).ToString()
	if !strings.Contains(stats, "cmdstat_xrange:calls=2,") {
		t.Errorf("Redis reports %s, %v, want two calls of XRANGE", stats, err)
	}
}

// The node checks a long backlog periodically, and Redis serves nobody else while it counts one.
func TestRecheckOfALongBacklogReadsFewMessages(t *testing.T) {
	t.Parallel()
	srv, ctx := server.StartRedis(t), t.Context()
	s, c := mustOpen(t, redis.Config{Addresses: []string{srv.Addr}}), rawClient(t, srv.Addr)
	var entries []store.Entry
	for id, prev := message.IDAt(time.Now()), int64(0); len(entries) < 2000; id, prev = id+message.IDStep, id {
		entries = append(entries, entry("k", id, prev))
	}
	if err := errors.Join(append(s.Append(ctx, entries), s.CreateGroup(ctx, "k", "g", 0, false))...); err != nil {
		t.Fatal(err)
	}
	_, err := s.ReadGroup(ctx, message.GroupRead{Key: "k", Group: "g", Consumer: "c", Count: 900, NoAck: true})
	if err := errors.Join(err, c.Do(ctx, c.B().ConfigResetstat().Build()).Error()); err != nil {
		t.Fatal(err)
	}

	s.Sparing().SetLimit(4000)
	s.Sparing().Note("k", len(entries))
	for range 2 {
		if err := s.Sparing().Recheck(ctx, s); err != nil {
			t.Fatal(err)
		}
	}
	if s.Sparing().Err() == nil {
		t.Error("the backlog of 1,100 messages is no longer reported")
	}
	stats, err := c.Do(ctx, c.B().Info().Section("commandstats").Build()).ToString()
	if err != nil || regexp.MustCompile(`cmdstat_xrange:calls=\d\d`).MatchString(stats) {
		t.Errorf("Redis reports %s, %v, want fewer than ten calls of XRANGE", stats, err)
	}
}
