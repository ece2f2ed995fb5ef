package pebble_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// freeSpaceDisk is a disk whose free space the test controls.
type freeSpaceDisk struct {
	vfs.FS
	free atomic.Uint64
}

func (c *freeSpaceDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: c.free.Load()}, nil
}

// When disk space is low, only operations that enlarge the store are refused.
func TestLowSpaceRefusesOnlyGrowth(t *testing.T) {
	t.Parallel()
	disk := &freeSpaceDisk{FS: vfs.NewMem()}
	disk.free.Store(1000)
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk, MinFreeBytes: 1000, Tick: time.Millisecond})
	h := newHistory(100)
	h.appendRounds(t, s, 3)
	ctx := context.Background()
	if err := s.PutToken(ctx, "k", [32]byte{}, time.Hour, time.Now()); err != nil {
		t.Fatalf("PutToken: %v", err)
	}

	disk.free.Store(999)
	testkit.Eventually(t, "the store is not healthy", func() bool { return s.Healthy() != nil })
	err := h.tryAppend(t, s)
	if !errors.Is(err, store.ErrUnavailable) || !strings.Contains(err.Error(), "999 bytes free in data, min_free_bytes is 1000: delete messages") {
		t.Errorf("Append with low disk space = %v, want ErrUnavailable with the numbers", err)
	}
	if err := s.PutToken(ctx, "k", [32]byte{1}, time.Hour, time.Now()); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("PutToken with low disk space = %v, want ErrUnavailable", err)
	}
	h.check(t, "with low disk space", s)
	if err := s.SetIDLimit(ctx, "n", 40); err != nil {
		t.Errorf("SetIDLimit with low disk space: %v", err)
	}
	if n, err := s.Delete(ctx, "key0", h.keys[0].acked[0]); n != 1 || err != nil {
		t.Errorf("Delete with low disk space = %d, %v, want 1", n, err)
	}
	if n, err := s.Trim(ctx, "key0", 1, 0); n != 1 || err != nil {
		t.Errorf("Trim with low disk space = %d, %v, want 1", n, err)
	}
	if n, err := s.DeleteTokens(ctx, "k"); n != 1 || err != nil {
		t.Errorf("DeleteTokens with low disk space = %d, %v, want 1", n, err)
	}

	disk.free.Store(1000)
	testkit.Eventually(t, "the store is healthy", func() bool { return s.Healthy() == nil })
	h.appendRounds(t, s, 3)
}

// A full disk accepts no new messages that would displace old ones. So the sweeper must enforce a
// lowered MaxStoredPerKey by itself.
func TestLowerLimitFreesAFullDisk(t *testing.T) {
	t.Parallel()
	disk := &freeSpaceDisk{FS: vfs.NewMem()}
	disk.free.Store(1000)
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk, MinFreeBytes: 1000, Tick: time.Millisecond})
	now := time.Now()
	mustAppendChain(t, s, now, "few", 3, time.Hour)
	mustAppendChain(t, s, now, "many", 3000, time.Hour)
	mustAppendChain(t, s, now, "mostly expired", 100, time.Nanosecond)
	mustAppendChain(t, s, now, "some", 10, time.Hour)
	if err := s.Sweep(t.Context()); err != nil {
		t.Fatal(err)
	}

	s.SetMaxStoredPerKey(5)
	if err := s.Sweep(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, n := countAll(t, s); n != 3013 {
		t.Errorf("with free space, %d messages are left before the next push, want all 3013", n)
	}
	disk.free.Store(999)
	testkit.Eventually(t, "each key has 5 messages at most", func() bool { _, n := countAll(t, s); return n == 3+5+5 })
	s.SetMaxStoredPerKey(4)
	testkit.Eventually(t, "each key has 4 messages at most", func() bool { _, n := countAll(t, s); return n == 3+4+4 })
}

// Sweep removes expired messages even if they are never read. It removes the records of keys and
// expired tokens 30 days later.
func TestSweep(t *testing.T) {
	t.Parallel()
	now := &atomic.Int64{}
	now.Store(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
	clock := func() time.Time { return time.Unix(0, now.Load()) }
	step := func(d time.Duration) { now.Add(int64(d)) }
	s := mustOpen(t, pebble.Config{Dir: "data", FS: vfs.NewMem(), Now: clock, Tick: time.Hour})
	ctx := context.Background()

	const keys, many = 2500, 3000
	for i := range keys {
		ttl := time.Minute
		if i%2 == 0 {
			ttl = time.Hour
		}
		mustAppendChain(t, s, clock(), fmt.Sprint("k", i), 2, ttl)
	}
	mustAppendChain(t, s, clock(), "many", many, time.Minute)
	if err := s.PutToken(ctx, "token", [32]byte{}, time.Minute, clock().Add(time.Minute)); err != nil {
		t.Fatalf("PutToken: %v", err)
	}

	sweep := func() {
		t.Helper()
		if err := s.Sweep(ctx); err != nil {
			t.Fatalf("Sweep: %v", err)
		}
	}
	count := func() (keys, messages int) { return countAll(t, s) }

	step(time.Minute)
	sweep()
	if k, m := count(); k != keys+1 || m != keys {
		t.Errorf("after a minute %d keys with %d messages are left, want %d with %d", k, m, keys+1, keys)
	}
	step(time.Hour)
	sweep()
	if k, m := count(); k != keys+1 || m != 0 {
		t.Errorf("after an hour %d keys with %d messages are left, want %d with none", k, m, keys+1)
	}
	step(29 * 24 * time.Hour)
	sweep()
	if k, _ := count(); k != keys+1 {
		t.Errorf("after 29 days %d keys are left, want %d", k, keys+1)
	}
	if has, err := s.HasTokens(ctx, "token"); !has || err != nil {
		t.Errorf("HasTokens of a token that expired 29 days ago = %v, %v, want true", has, err)
	}
	step(24 * time.Hour)
	sweep()
	if k, _ := count(); k != 0 {
		t.Errorf("after 30 days %d keys are left, want none", k)
	}
	if has, err := s.HasTokens(ctx, "token"); has || err != nil {
		t.Errorf("HasTokens of a token that expired 30 days ago = %v, %v, want false", has, err)
	}
	info, err := s.Info(ctx, "many")
	if want := message.IDAt(clock().Add(-30 * 24 * time.Hour)); err != nil || info != (store.Info{Since: want}) {
		t.Errorf("Info of a key whose record was removed = %+v, %v, want only Since %d", info, err, want)
	}
}

// The number of stored idempotency keys stays bounded, and all are removed after they expire.
func TestSweepIdempotencyKeys(t *testing.T) {
	testenv.RepetitionWithRace(t)
	t.Parallel()
	now := &atomic.Int64{}
	now.Store(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
	clock := func() time.Time { return time.Unix(0, now.Load()) }
	fs := vfs.NewMem()
	open := func() *pebble.Store {
		s, err := pebble.Open(pebble.Config{Dir: "data", FS: fs, MaxStoredPerKey: 1, IdempotencyWindow: time.Hour, Now: clock, Tick: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s, last := open(), int64(0)
	push := func(n int) error {
		id := message.NextID(clock(), last)
		e := store.Entry{
			Key: "k", ID: id, Prev: last, Expires: message.Never, Payload: []byte("x"),
			IdemKey: fmt.Append(nil, "push ", n),
		}
		err := s.Append(t.Context(), []store.Entry{e})[0]
		if err == nil {
			last = id
		}
		return err
	}
	const each = 200
	for i := range 20 * each { // The clock advances by twenty hours during this loop.
		if err := push(i); err != nil {
			t.Fatalf("push %d: %v", i, err)
		}
		if err := push(max(0, i-each+1)); !errors.As(err, new(*store.DuplicateError)) {
			t.Fatalf("push %d, repeated within an hour: %v", max(0, i-each+1), err)
		}
		now.Add(int64(time.Hour / each))
		if i%each == each/2 {
			if err := s.Sweep(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if n := countPrefix(t, fs, "data", 'i'); n < each || n > 3*each {
		t.Errorf("%d idempotency keys are on the disk, %d are known: want at most three times as many", n, each)
	}
	s = open()
	now.Add(int64(2 * time.Hour))
	if err := errors.Join(s.Sweep(t.Context()), s.Close()); err != nil {
		t.Fatal(err)
	}
	if n := countPrefix(t, fs, "data", 'i'); n != 0 {
		t.Errorf("two hours later %d idempotency keys are on the disk, want none", n)
	}
}

// countPrefix counts the entries of a closed store whose pebble keys start with prefix.
func countPrefix(t *testing.T, fs vfs.FS, dir string, prefix byte) (n int) {
	t.Helper()
	db, err := pebbledb.Open(dir, &pebbledb.Options{FS: fs, Logger: quietLogger{}, FormatMajorVersion: pebbledb.FormatTableFormatV6, ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	iter, err := db.NewIter(&pebbledb.IterOptions{LowerBound: []byte{prefix}, UpperBound: []byte{prefix + 1}})
	if err != nil {
		t.Fatal(err)
	}
	defer iter.Close()
	for ok := iter.First(); ok; ok = iter.Next() {
		n++
	}
	return n
}

// A message may be appended after the sweeper has scanned its key, but before the sweeper removes
// what it found. That message must still be removed when it expires.
func TestSweepWhileAppending(t *testing.T) {
	t.Parallel()
	now := &atomic.Int64{}
	now.Store(time.Now().UnixNano())
	clock := func() time.Time { return time.Unix(0, now.Load()) }
	s := mustOpen(t, pebble.Config{Dir: "data", FS: vfs.NewMem(), Now: clock, Tick: time.Hour})
	ctx, cancel := context.WithCancel(context.Background())
	var sweeping sync.WaitGroup
	sweeping.Go(func() {
		for ctx.Err() == nil {
			if err := s.Sweep(ctx); err != nil && ctx.Err() == nil {
				t.Errorf("Sweep: %v", err)
			}
		}
	})
	const keys = 500
	for i := range keys {
		key := fmt.Sprint("k", i)
		short := clock().Add(2 * time.Millisecond)
		appendExpiring(t, s, key, 4, message.Never)
		appendExpiring(t, s, key, 8, short)
		now.Add(int64(5 * time.Millisecond))
		appendExpiring(t, s, key, 12, clock().Add(time.Minute))
	}
	cancel()
	sweeping.Wait()
	now.Add(int64(time.Hour))
	if err := s.Sweep(context.Background()); err != nil {
		t.Fatalf("Sweep: %v", err)
	}
	if _, messages := countAll(t, s); messages != keys {
		t.Errorf("%d messages are left, want the %d that never expire", messages, keys)
	}
}

func appendExpiring(t *testing.T, s store.Store, key string, id int64, expires time.Time) {
	t.Helper()
	e := store.Entry{Key: key, ID: id, Prev: id - 4, Expires: expires}
	if err := s.Append(context.Background(), []store.Entry{e})[0]; err != nil {
		t.Fatalf("Append %d to %s: %v", id, key, err)
	}
}

// The background sweeper removes expired messages without a call of Sweep.
func TestSweeper(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, pebble.Config{Dir: "data", FS: vfs.NewMem(), Tick: 10 * time.Millisecond})
	mustAppendChain(t, s, time.Now(), "k", 3000, time.Millisecond)
	testkit.Eventually(t, "all expired messages are removed", func() bool {
		_, messages := countAll(t, s)
		return messages == 0
	})
}

func mustAppendChain(t *testing.T, s store.Store, now time.Time, key string, n int, ttl time.Duration) {
	t.Helper()
	entries, last := make([]store.Entry, n), int64(0)
	for i := range entries {
		m := message.Message{Key: key, ID: message.NextID(now, last), Prev: last, Expires: now.Add(ttl)}
		entries[i], last = store.Entry{Message: m}, m.ID
	}
	for _, err := range s.Append(context.Background(), entries) {
		if err != nil {
			t.Fatalf("Append to %s: %v", key, err)
		}
	}
}

// countAll counts the keys, and their messages according to Info.
func countAll(t *testing.T, s store.Store) (keys, messages int) {
	t.Helper()
	ctx := context.Background()
	for cursor := ""; ; {
		page, next, err := s.Keys(ctx, "", cursor, 1000)
		if err != nil {
			t.Fatalf("Keys: %v", err)
		}
		keys += len(page)
		for _, key := range page {
			info, err := s.Info(ctx, key)
			if err != nil {
				t.Fatalf("Info: %v", err)
			}
			messages += info.Length
		}
		cursor = next
		if cursor == "" {
			return keys, messages
		}
	}
}

// On a full disk, the sweeper does not apply the store's limit to a key that has a limit of its
// own.
func TestFullDiskKeepsMessagesWithinTheirOwnLimit(t *testing.T) {
	t.Parallel()
	disk := &freeSpaceDisk{FS: vfs.NewMem()}
	disk.free.Store(1000)
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk})
	mustAppendChain(t, s, time.Now(), "usual", 10, time.Hour)
	for id := range int64(10) {
		e := store.Entry{Key: "own", ID: id + 1, Prev: id, Expires: message.Never, MaxStored: 100}
		if err := s.Append(t.Context(), []store.Entry{e})[0]; err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	disk.free.Store(999)
	s = mustOpen(t, pebble.Config{Dir: "data", FS: disk, MaxStoredPerKey: 2, MinFreeBytes: 1000, Tick: time.Millisecond})
	testkit.Eventually(t, "the key without a limit of its own is trimmed", func() bool {
		info, _ := s.Info(t.Context(), "usual")
		return info.Length == 2
	})
	if info, err := s.Info(t.Context(), "own"); info.Length != 10 || err != nil {
		t.Errorf("the key with a limit of its own has %d messages, %v, want 10", info.Length, err)
	}
}
