package memory_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/storetest"
	"gopush/internal/testkit"
)

func TestStore(t *testing.T) {
	t.Parallel()
	open := func(_ *testing.T, cfg storetest.Config) storetest.Store {
		return memory.New(memory.Config{MaxStoredPerKey: cfg.MaxStoredPerKey, Now: cfg.Now})
	}
	storetest.Run(t, open)
	storetest.RunModel(t, open)
}

// TestOldRecordsOwnersAndTokensExpire checks that old records, owners and tokens are eventually
// removed.
func TestOldRecordsOwnersAndTokensExpire(t *testing.T) {
	t.Parallel()
	ctx, now := context.Background(), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := memory.New(memory.Config{Now: func() time.Time { return now }})
	add := func(key string, expires time.Time) {
		e := store.Entry{Key: key, ID: message.IDAt(now), Expires: expires}
		if err := s.Append(ctx, []store.Entry{e})[0]; err != nil {
			t.Fatalf("Append to %s: %v", key, err)
		}
	}
	wantKeys := func(want ...string) {
		t.Helper()
		got, _, err := s.Keys(ctx, "", "", 10)
		slices.Sort(got)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("Keys = %q, %v, want %q", got, err, want)
		}
	}
	add("kept", message.Never)
	add("old", now.Add(time.Minute))
	if err := s.PutToken(ctx, "old", [32]byte{}, time.Minute, now.Add(time.Minute)); err != nil {
		t.Fatalf("PutToken: %v", err)
	}
	own := func(name string) error {
		_, err := s.ClaimKey(ctx, "owned", store.Owner{Name: name, Epoch: 1})
		return err
	}
	if err := own("a"); err != nil {
		t.Fatalf("ClaimKey: %v", err)
	}
	now = now.Add(7*24*time.Hour - time.Minute)
	if err := own("b"); err == nil {
		t.Error("ClaimKey by another process within a week = nil, want an error")
	}
	now = now.Add(2 * time.Minute)
	if err := own("b"); err != nil {
		t.Errorf("ClaimKey by another process after a week = %v", err)
	}
	now = now.Add(23*24*time.Hour - time.Minute)
	add("a", message.Never)
	wantKeys("a", "kept", "old")
	now = now.Add(2 * time.Minute)
	add("b", message.Never)
	wantKeys("a", "b", "kept")
	if hasTokens, err := s.HasTokens(ctx, "old"); hasTokens || err != nil {
		t.Errorf("HasTokens of a token that expired 30 days ago = %v, %v, want false", hasTokens, err)
	}
}

// TestMemoryIsLimited checks that a full store refuses messages with a clear error, uses about
// MaxBytes of memory, and accepts messages again when others have expired.
func TestMemoryIsLimited(t *testing.T) {
	const limit = 32 << 20
	for name, size := range map[string]int{"small messages": 10, "large messages": 100_000} {
		t.Run(name, func(t *testing.T) {
			now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
			s := memory.New(memory.Config{MaxBytes: limit, Now: func() time.Time { return now }})
			before, keys := testkit.LiveHeap(), 0
			push := func() error {
				keys++
				m := message.Message{Key: fmt.Sprint("user", keys), ID: message.IDAt(now), Expires: now.Add(time.Minute), Payload: make([]byte, size)}
				return s.Append(t.Context(), []store.Entry{{Message: m, IdemKey: []byte("x")}})[0]
			}
			var err error
			for err == nil && keys < limit {
				err = push()
			}
			if !errors.Is(err, store.ErrUnavailable) || !strings.Contains(err.Error(), "the messages in memory take 32 MiB, which is the limit") {
				t.Fatalf("Append after %d messages = %v, want ErrUnavailable and the limit", keys, err)
			}
			if err := s.Healthy(); err == nil {
				t.Error("Healthy of a full store = nil")
			}
			if used := testkit.LiveHeap() - before; used < limit/2 || used > 3*limit/2 {
				t.Errorf("%d messages take %d bytes, want about %d", keys, used, limit)
			}
			now = now.Add(time.Minute)
			for range 100 {
				err = push()
				if err == nil {
					break
				}
			}
			if err != nil || s.Healthy() != nil {
				t.Errorf("after all messages have expired Append = %v, Healthy = %v", err, s.Healthy())
			}
			runtime.KeepAlive(s)
		})
	}
}

// TestLowerLimitFreesFullStore checks that a full store applies a lower MaxStoredPerKey to all
// keys. It cannot wait for their next append, because it refuses appends.
func TestLowerLimitFreesFullStore(t *testing.T) {
	t.Parallel()
	s := memory.New(memory.Config{MaxBytes: 1 << 20, MaxStoredPerKey: 100})
	id := message.IDAt(time.Now())
	push := func(key string, prev int64) error {
		id++
		m := message.Message{Key: key, ID: id, Prev: prev, Expires: message.Never, Payload: make([]byte, 10_000)}
		return s.Append(t.Context(), []store.Entry{{Message: m}})[0]
	}
	for last, i := int64(0), 0; i < 50; i++ {
		if err := push("quiet", last); err != nil {
			t.Fatal(err)
		}
		last = id
	}
	for i := 0; push(fmt.Sprint("other", i), 0) == nil; i++ {
	}
	s.SetMaxStoredPerKey(10)
	if err := push("new", 0); err != nil {
		t.Errorf("Append after the limit was lowered = %v", err)
	}
	if info, err := s.Info(t.Context(), "quiet"); info.Length != 10 || err != nil {
		t.Errorf("the quiet key has %d messages, %v; want 10", info.Length, err)
	}
}

// TestFullStoreDropsEmptyRecords checks that the records of empty keys do not block new messages.
// Clients of a dropped key get a gap notice, and a channel that still knows its last ID can go on
// appending.
func TestFullStoreDropsEmptyRecords(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	s := memory.New(memory.Config{MaxBytes: 1 << 20, Now: func() time.Time { return now }})
	push := func(key string, prev int64) error {
		m := message.Message{Key: key, ID: message.IDAt(now), Prev: prev, Expires: now.Add(time.Minute)}
		return s.Append(t.Context(), []store.Entry{{Message: m}})[0]
	}
	first := message.IDAt(now)
	for hour := range 24 {
		keys := 0
		for push(fmt.Sprint("user", hour, "-", keys), 0) == nil {
			keys++
		}
		if keys < 100 {
			t.Fatalf("after %d hours the store takes %d messages, with all others expired", hour, keys)
		}
		now = now.Add(time.Hour + time.Minute)
	}
	if info, err := s.Info(t.Context(), "user0-0"); err != nil || info.Last != 0 || info.Since < first {
		t.Errorf("Info of a key whose record was dropped = %+v, %v; want no last message, and Since %d or above", info, err, first)
	}
	if err := push("user0-0", first); err != nil {
		t.Errorf("Append after the last message of a key whose record was dropped = %v", err)
	}
}

// The shared store that the tests of hubs use keeps the same contract as Redis and PostgreSQL.
func TestSharedStoreInMemory(t *testing.T) {
	t.Parallel()
	var byDir sync.Map
	open := func(_ *testing.T, cfg storetest.Config) storetest.Store {
		s, _ := byDir.LoadOrStore(cfg.Dir, memory.New(memory.Config{MaxStoredPerKey: cfg.MaxStoredPerKey, Now: cfg.Now}))
		return storetest.Share(s.(store.Backend))
	}
	storetest.Run(t, open)
	storetest.RunBatchReader(t, open)
}
