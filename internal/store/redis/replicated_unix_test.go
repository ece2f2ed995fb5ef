//go:build unix

package redis_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// A node that has no state of a key in memory reads a resuming client's messages from Redis. It
// must not return a message that no replica has, because a failover could lose that message. Keys
// without recent messages can still be resumed while the replica is missing.
func TestResumeOfAnUnknownKeyDeliversOnlyReplicatedMessages(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	s := mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1})
	if err := appendTo(s, entry("old", message.IDAt(time.Now().Add(-time.Hour)), 0)); err != nil {
		t.Fatal(err)
	}
	type resume func(context.Context, string, int64) (channel.Page, error)
	resumes := map[string]resume{}
	for role, owns := range map[string]bool{"owner": true, "relay": false} {
		h, err := channel.Open(t.Context(), channel.Config{Store: s, Node: role, Owns: func(string) bool { return owns }})
		if err != nil {
			t.Fatal(err)
		}
		resumes["Resume at the "+role], resumes["ResumeShort at the "+role] = h.Resume, h.ResumeShort
	}
	wantOneMessage := func(key string) {
		t.Helper()
		for name, resume := range resumes {
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			if page, err := resume(ctx, key, 0); err != nil || len(page.Messages) != 1 {
				t.Errorf("%s of %q returned %d messages and %v, want 1 message", name, key, len(page.Messages), err)
			}
			cancel()
		}
	}

	replica.Pause()
	eventually(t, "the master has a message that the replica lacks", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		s.Append(ctx, []store.Entry{entry("k", message.IDAt(time.Now().Add(time.Hour)), 0)})
		info, _ := s.Info(t.Context(), "k")
		return info.Length == 1
	})
	for name, resume := range resumes {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		if page, err := resume(ctx, "k", 0); !errors.Is(err, store.ErrUnavailable) {
			t.Errorf("%s returned %d messages and %v, want ErrUnavailable", name, len(page.Messages), err)
		}
		cancel()
	}
	wantOneMessage("old")
	replica.Resume()
	wantOneMessage("k")
}

// While the replica is missing, no write of items reports success. That includes a CreateItem that
// finds an item, because a failover could still lose that item.
func TestItemsWaitForReplicas(t *testing.T) {
	t.Parallel()
	master := server.StartRedis(t)
	replica := server.StartRedisReplica(t, master)
	s := mustOpen(t, redis.Config{Addresses: []string{master.Addr}, WaitReplicas: 1})
	items := []store.Item{{Set: "test", Name: "a"}}
	mustPutItems(t, s, items...)
	replica.Pause()
	defer replica.Resume()
	for name, write := range map[string]func(context.Context) error{
		"PutItems":    func(ctx context.Context) error { return s.PutItems(ctx, items) },
		"CreateItem":  func(ctx context.Context) error { _, _, err := s.CreateItem(ctx, items[0]); return err },
		"DeleteItems": func(ctx context.Context) error { return s.DeleteItems(ctx, []store.Item{{Set: "test"}}) },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		if err := write(ctx); err == nil {
			t.Errorf("%s without the replica succeeded", name)
		}
		cancel()
	}
}
