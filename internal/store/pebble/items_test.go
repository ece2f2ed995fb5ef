package pebble_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/store/storetest"
	"gopush/internal/testkit"
)

// numberedItems returns n items of the set "test".
func numberedItems(n int, expires time.Time) []store.Item {
	items := make([]store.Item, n)
	for i := range items {
		items[i] = store.Item{Set: "test", Name: fmt.Sprint("user", i), Version: 1, Value: []byte("value"), Expires: expires}
	}
	return items
}

func mustPutItems(t testing.TB, s store.Items, items []store.Item) {
	t.Helper()
	if err := s.PutItems(t.Context(), items); err != nil {
		t.Fatalf("PutItems: %v", err)
	}
}

func wantItemCount(t *testing.T, s store.Items, want int) {
	t.Helper()
	if n, err := s.CountItems(t.Context(), "test"); n != want || err != nil {
		t.Fatalf("CountItems = %d, %v, want %d", n, err, want)
	}
}

// Every other item is stored already, and many names are prefixes of others.
func TestLargeBatchRespectsVersionsAndOrder(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, pebble.Config{Dir: "data", FS: vfs.NewMem()})
	var stored, batch []store.Item
	want := map[string]string{}
	for i, it := range numberedItems(200, time.Time{}) {
		batch = append(batch, it, store.Item{Set: it.Set, Name: it.Name, Version: 1, Value: []byte("later")})
		want[it.Name] = "later"
		if i%2 == 0 {
			stored = append(stored, store.Item{Set: it.Set, Name: it.Name, Version: 2, Value: []byte("higher")})
			want[it.Name] = "higher"
		}
	}
	mustPutItems(t, s, stored)
	mustPutItems(t, s, batch)

	got, err := s.ListItems(t.Context(), "test", "", "", 0)
	if err != nil || len(got) != len(want) {
		t.Fatalf("ListItems has returned %d items and %v, want %d", len(got), err, len(want))
	}
	for _, it := range got {
		if string(it.Value) != want[it.Name] {
			t.Errorf("%s has the value %q, want %q", it.Name, it.Value, want[it.Name])
		}
	}
}

// The sweeper removes expired items and their index, also after their expiry was changed.
func TestSweeperRemovesItems(t *testing.T) {
	t.Parallel()
	start, elapsed, disk := time.Now(), new(atomic.Int64), vfs.NewMem()
	clock := func() time.Time { return start.Add(time.Duration(elapsed.Load())) }
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk, Now: clock, Tick: time.Millisecond})
	mustPutItems(t, s, numberedItems(1500, start.Add(time.Hour)))
	mustPutItems(t, s, numberedItems(700, start.Add(2*time.Hour)))
	mustPutItems(t, s, numberedItems(20, start.Add(time.Minute)))
	mustPutItems(t, s, numberedItems(3, time.Time{}))
	// A backup contains the expired items that are still stored.
	for _, step := range []struct {
		at   time.Duration
		left int
	}{{time.Hour, 683}, {2 * time.Hour, 3}} {
		elapsed.Store(int64(step.at))
		testkit.Eventually(t, fmt.Sprint(step.left, " items are stored"), func() bool {
			return strings.Count(mustBackUp(t, s).String(), "value") == step.left
		})
	}
	if err := errors.Join(s.Sweep(t.Context()), s.Close()); err != nil {
		t.Fatal(err)
	}
	if n := countPrefix(t, disk, "data", 'c'); n != 3 {
		t.Errorf("%d entries are left, want the 3 items that never expire", n)
	}
}

func TestItemsSurvivePowerFailureAndRestore(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashableMem()
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk})
	items := numberedItems(1000, time.Now().Add(time.Hour))
	mustPutItems(t, s, items)
	if err := s.DeleteItems(t.Context(), items[:10]); err != nil {
		t.Fatal(err)
	}
	wantItemCount(t, mustOpen(t, pebble.Config{Dir: "data", FS: disk.CrashClone(vfs.CrashCloneCfg{})}), 990)

	restored := pebble.Config{Dir: "data", FS: vfs.NewMem()}
	if _, err := pebble.Restore(restored, mustBackUp(t, s), noProgress); err != nil {
		t.Fatal(err)
	}
	wantItemCount(t, mustOpen(t, restored), 990)
}

func TestLowSpaceRefusesNewItems(t *testing.T) {
	t.Parallel()
	disk := &freeSpaceDisk{FS: vfs.NewMem()}
	disk.free.Store(1000)
	s := mustOpen(t, pebble.Config{Dir: "data", FS: disk, MinFreeBytes: 1000, Tick: time.Hour})
	items := numberedItems(2000, time.Time{})
	mustPutItems(t, s, items[:1])
	disk.free.Store(999) // The store notices this after its next commit.
	if err := s.PutItems(t.Context(), items); !errors.Is(err, store.ErrUnknown) || errors.Is(err, store.ErrUnavailable) {
		t.Errorf("PutItems that fills the disk halfway = %v, want only ErrUnknown", err)
	}
	if err := s.PutItems(t.Context(), items); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("PutItems = %v, want ErrUnavailable", err)
	}
	if _, _, err := s.CreateItem(t.Context(), items[1999]); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("CreateItem of a new item = %v, want ErrUnavailable", err)
	}
	if it, created, err := s.CreateItem(t.Context(), items[0]); err != nil || created || it.Version != 1 {
		t.Errorf("CreateItem of an existing item = %v, %v, %v, want that item", it, created, err)
	}
	storetest.CheckReserve(t, s)
	if err := s.DeleteItems(t.Context(), items); err != nil {
		t.Errorf("DeleteItems: %v", err)
	}
	wantItemCount(t, s, 0)
}

func TestItemsOnAFailingDisk(t *testing.T) {
	t.Parallel()
	f := &faultInjector{kind: isChange, err: syscall.ENOSPC}
	s := mustOpen(t, pebble.Config{Dir: "data", FS: errorfs.Wrap(vfs.NewMem(), f), Tick: time.Hour})
	items := numberedItems(2, time.Time{})
	mustPutItems(t, s, items[:1])
	f.to.Store(math.MaxInt64)
	if err := s.PutItems(t.Context(), items); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("PutItems while the disk fails = %v, want ENOSPC", err)
	}
	if err := s.PutItems(t.Context(), items); !errors.Is(err, store.ErrUnavailable) {
		t.Errorf("PutItems after the disk has failed = %v, want ErrUnavailable", err)
	}
	f.heal()
	testkit.Eventually(t, "the store is healthy", func() bool { return s.Healthy() == nil })
	wantItemCount(t, s, 1)
}

// Each operation rewrites more items than a memtable holds, as the receipts of a broadcast may.
func BenchmarkRewriteItems(b *testing.B) {
	s, err := pebble.Open(pebble.Config{Dir: "data", FS: vfs.NewMem()})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()

	items := numberedItems(100_000, time.Now().Add(time.Hour))
	for b.Loop() {
		mustPutItems(b, s, items)
	}
}

// BenchmarkItems uses a set of a million items on disk.
func BenchmarkItems(b *testing.B) {
	s, err := pebble.Open(pebble.Config{Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	items := numberedItems(1_000_000, time.Now().Add(time.Hour))
	mustPutItems(b, s, items)
	rand.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	b.Run("get 10,000", func(b *testing.B) {
		var names []string
		for _, it := range items[:10_000] {
			names = append(names, it.Name)
		}
		for b.Loop() {
			if _, err := s.GetItems(b.Context(), "test", names); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("replace 1,000", func(b *testing.B) {
		for b.Loop() {
			from := rand.IntN(len(items) - 1000)
			mustPutItems(b, s, items[from:from+1000])
		}
	})
}

func TestPeekFindsNoItemsInAnEmptyDirectory(t *testing.T) {
	t.Parallel()
	if items, err := pebble.PeekItems(pebble.Config{Dir: t.TempDir()}, "test"); len(items) > 0 || err != nil {
		t.Errorf("PeekItems = %v, %v, want no items and no error", items, err)
	}
}
