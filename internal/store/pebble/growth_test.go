package pebble_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/testkit"
	"gopush/internal/testkit/testenv"
)

// tickCountingDisk is a disk that counts the queries for free space. The sweeper makes one query
// per tick, so the count is the number of ticks.
type tickCountingDisk struct {
	vfs.FS
	n atomic.Int64
}

func (d *tickCountingDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	d.n.Add(1)
	return vfs.DiskUsage{AvailBytes: 1 << 40}, nil
}

// mustFill appends one message to each of the given number of keys.
func mustFill(t *testing.T, s store.Store, name string, keys int, expires time.Time) {
	t.Helper()
	const page = 1000
	for first := 0; first < keys; first += page {
		entries := make([]store.Entry, min(page, keys-first))
		for i := range entries {
			entries[i].Message = message.Message{Key: fmt.Sprintf("%s%07d", name, first+i), ID: 4, Expires: expires}
		}
		for i, err := range s.Append(t.Context(), entries) {
			if err != nil {
				t.Fatalf("Append to %s: %v", entries[i].Key, err)
			}
		}
	}
}

// The sweeper is idle most of the time in a store with many keys and no expiring messages. The test
// counts calls of the clock, because each step of a scan reads the time.
func TestSweeperPausesInIdleStore(t *testing.T) {
	t.Parallel()
	disk, clockCalls := &tickCountingDisk{FS: vfs.NewMem()}, &atomic.Int64{}
	now := func() time.Time {
		clockCalls.Add(1)
		return time.Now()
	}
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk, Now: now, MinFreeBytes: 1, Tick: 10 * time.Millisecond})
	mustFill(t, s, "k", 10_000, message.Never)
	testkit.Eventually(t, "the store asked for the time no more than twice a tick", func() bool {
		before, began := clockCalls.Load(), disk.n.Load()
		testkit.Eventually(t, "20 ticks are over", func() bool { return disk.n.Load() >= began+20 })
		return clockCalls.Load()-before <= 2*(disk.n.Load()-began)
	})
}

// The sweeper removes short-lived messages while new ones are appended at full speed, even if the
// store has many keys without expiring messages.
func TestSweeperKeepsUpWithShortLivedMessages(t *testing.T) {
	testenv.Slow(t)
	testenv.RepetitionWithRace(t)
	s := mustOpen(t, pebble.Config{Dir: "data", FS: vfs.NewMem(), Tick: 20 * time.Millisecond})
	mustFill(t, s, "idle", 20_000, message.Never)
	const keys, pushed, each = 100, 500_000, 10
	last := make([]int64, keys)
	for n := 0; n < pushed; {
		var entries []store.Entry
		for i := range last {
			for range each {
				id := message.NextID(time.Now(), last[i])
				entries = append(entries, store.Entry{
					Key: fmt.Sprint("busy", i), ID: id, Prev: last[i], Expires: time.Now().Add(time.Millisecond), Payload: make([]byte, 100),
				})
				last[i] = id
			}
		}
		for _, err := range s.Append(t.Context(), entries) {
			if err != nil {
				t.Fatalf("Append: %v", err)
			}
		}
		n += len(entries)
	}
	left := 0
	for i := range last {
		info, err := s.Info(t.Context(), fmt.Sprint("busy", i))
		if err != nil {
			t.Fatalf("Info: %v", err)
		}
		left += info.Length
	}
	t.Logf("%d of %d messages that have expired are left", left, pushed)
	// The limit is generous, because the test appends faster than any backend can push.
	if left > pushed*2/3 {
		t.Errorf("%d of %d messages that have expired are left, want at most two thirds", left, pushed)
	}
}

// One page of a listing does not scan all deleted keys, and the complete listing misses no key.
func TestKeysAfterDeletions(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, pebble.Config{Dir: "data", FS: vfs.NewMem(), Tick: time.Hour})
	const deleted, left = 5000, 20
	mustFill(t, s, "a", deleted, message.Never)
	mustFill(t, s, "b", left, message.Never)
	names := make([]string, deleted)
	for i := range names {
		names[i] = fmt.Sprintf("a%07d", i)
	}
	if _, err := s.DeleteKeys(t.Context(), names); err != nil {
		t.Fatalf("DeleteKeys: %v", err)
	}
	page, next, err := s.Keys(t.Context(), "", "", 10)
	if err != nil || len(page) > 0 || next == "" {
		t.Errorf("Keys after %d deletions = %q, next %q, %v, want an empty page and a cursor", deleted, page, next, err)
	}
	if keys, _ := countAll(t, s); keys != left {
		t.Errorf("%d keys are listed, want %d", keys, left)
	}
}

// The number of keys is correct right after Open, and stays correct while keys are added and
// deleted.
func TestCountKeys(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	cfg := pebble.Config{Dir: "data", FS: disk, Tick: time.Millisecond}
	s, err := pebble.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	const keys = 5000
	mustFill(t, s, "k", keys, message.Never)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = mustOpen(t, cfg)
	want := keys
	check := func() {
		t.Helper()
		if n, err := s.CountKeys(t.Context()); n != want || err != nil {
			t.Fatalf("CountKeys = %d, %v, want %d", n, err, want)
		}
	}
	// These changes happen while the store is still counting its keys after Open.
	for i := range 100 {
		if _, err := s.Delete(t.Context(), fmt.Sprintf("k%07d", 40*i)); err != nil {
			t.Fatal(err)
		}
		mustFill(t, s, fmt.Sprint("new", i), 2, message.Never)
		want++
		if i%10 == 9 {
			check()
		}
	}
}

// slowCompactionDisk is a disk on which the first compaction blocks until the test ends.
type slowCompactionDisk struct {
	vfs.FS
	compactionTables atomic.Int64 // number of tables that compactions have created
	end              chan struct{}
}

func (d *slowCompactionDisk) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == "pebble-compaction" && d.compactionTables.Add(1) == 1 {
		<-d.end
	}
	return d.FS.Create(name, c)
}

// A second compaction starts while the first compaction is blocked. Otherwise all appends would
// eventually wait for the first compaction.
func TestCompactionsRunConcurrently(t *testing.T) {
	t.Parallel()
	disk := &slowCompactionDisk{FS: vfs.NewMem(), end: make(chan struct{})}
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk, MemTableBytes: 64 << 10})
	defer close(disk.end)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	var appends atomic.Int64
	go func() {
		var err error
		for id := int64(4); err == nil && ctx.Err() == nil; id += 4 {
			m := message.Message{Key: "k", ID: id, Prev: id - 4, Expires: message.Never, Payload: make([]byte, 8<<10)}
			err = s.Append(ctx, []store.Entry{{Message: m}})[0]
			appends.Add(1)
		}
	}()

	// The timeout applies to each append, because their total time can exceed it on a busy machine.
	hasSecond := func() bool { return disk.compactionTables.Load() > 1 }
	for !hasSecond() {
		before := appends.Load()
		testkit.Eventually(t, "the appends continue until a second compaction begins", func() bool {
			return hasSecond() || appends.Load() > before
		})
	}
}

// DeleteKeys deletes keys with all their messages and groups, and does not count keys that do not
// exist.
func TestDeleteKeys(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, pebble.Config{Dir: "data", FS: vfs.NewMem()})
	const keys = 1000
	mustFill(t, s, "k", keys, message.Never)
	mustAppendChain(t, s, time.Now(), "many", 5000, time.Hour)
	if err := s.CreateGroup(t.Context(), "many", "g", 0, false); err != nil {
		t.Fatal(err)
	}
	mustFill(t, s, "left", 1, message.Never)
	names := []string{"many", "unknown"}
	for i := range keys {
		names = append(names, fmt.Sprintf("k%07d", i))
	}
	for _, want := range []int{keys + 1, 0} {
		if n, err := s.DeleteKeys(t.Context(), names); n != want || err != nil {
			t.Errorf("DeleteKeys = %d, %v, want %d", n, err, want)
		}
	}
	if k, m := countAll(t, s); k != 1 || m != 1 {
		t.Errorf("%d keys with %d messages are left, want 1 with 1", k, m)
	}
	if info, err := s.Info(t.Context(), "many"); err != nil || info.Length != 0 || info.Exists || info.Last == 0 {
		t.Errorf("Info of a deleted key = %+v, %v, want only its last ID", info, err)
	}
}
