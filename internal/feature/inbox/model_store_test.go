package inbox

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/pebble"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/store/redis"
	"gopush/internal/testkit/server"
)

// modelStore is a real store with its own clock, short pages, and writes that can arrive late.
type modelStore struct {
	store.Backend
	clock atomic.Int64 // in Unix nanoseconds

	delaysWrite  bool // the next write fails, and all its items but the last go to the field "late"
	late         []store.Item
	betweenPages func() // called once, before the next read that continues an earlier one
}

func openModelStore(t *testing.T, kind string) *modelStore {
	s := new(modelStore)
	s.clock.Store(time.Now().Truncate(time.Second).UnixNano())
	var err error
	switch kind {
	case "memory":
		s.Backend = memory.New(memory.Config{Now: s.now})
	case "pebble":
		s.Backend, err = pebble.Open(pebble.Config{Dir: "data", FS: vfs.NewMem(), Now: s.now})
	case "redis":
		s.Backend, err = redis.Open(redis.Config{Addresses: []string{server.StartRedis(t).Addr}, Now: s.now})
	case "postgres":
		db := server.SharedPostgres(t)
		s.Backend, err = postgres.Open(postgres.Config{DB: pg.Config{URL: db.URL(), Schema: pg.Schema(db.Schema), MaxConnections: 4}, Now: s.now})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func (s *modelStore) now() time.Time { return time.Unix(0, s.clock.Load()) }

func (s *modelStore) PutItems(ctx context.Context, items []store.Item) error {
	if !s.delaysWrite {
		return s.Backend.PutItems(ctx, items)
	}
	last := len(items) - 1
	s.delaysWrite, s.late = false, append(s.late, items[:last]...)
	return errors.Join(message.ErrUnknown, s.Backend.PutItems(ctx, items[last:]))
}

func (s *modelStore) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	if interrupt := s.betweenPages; interrupt != nil && reverse && limit == laterPage {
		s.betweenPages = nil
		interrupt()
	}
	return s.Backend.Range(ctx, key, from, to, reverse, min(limit, 7), maxBytes)
}
