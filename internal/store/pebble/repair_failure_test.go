package pebble_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"gopush/internal/store/pebble"
	"gopush/internal/testkit/testenv"
)

// forEachRepair runs test with a store that a repair copies, and with one that it must salvage.
func forEachRepair(t *testing.T, test func(t *testing.T, m moment, isSound bool)) {
	testenv.Slow(t)
	testenv.RepetitionWithRace(t)
	t.Parallel()
	r := newRecorder(t)
	r.work(2)
	r.awaitIdle()
	m := r.snapshot()
	t.Run("sound", func(t *testing.T) { test(t, m, true) })
	t.Run("incomplete", func(t *testing.T) { test(t, m.withoutMarker(), false) })
}

// expectNoWorse checks that the store on disk has all messages of m. Unless it was sound, it may
// need a repair first.
func (m moment) expectNoWorse(t *testing.T, disk vfs.FS, isSound bool, what string) {
	t.Helper()
	s, err := openQuiet(smallConfig(disk))
	if err != nil && !isSound {
		if _, err := pebble.Repair(t.Context(), smallConfig(disk)); err != nil {
			t.Fatalf("%s: the second repair fails: %v", what, err)
		}
		s, err = openQuiet(smallConfig(disk))
	}
	if err != nil {
		t.Fatalf("%s: Open: %v", what, err)
	}
	defer s.Close()
	if lost := m.countLost(t, s); lost > 0 {
		t.Fatalf("%s: %d messages are lost", what, lost)
	}
}

func TestFailedRepairLeavesTheStoreNoWorse(t *testing.T) {
	forEachRepair(t, func(t *testing.T, m moment, isSound bool) {
		for n, hasFailed := int64(1), true; hasFailed; n++ {
			// If the disk goes on failing, the repair cannot clean up.
			for _, end := range []int64{n + 1, math.MaxInt64} {
				f, disk := &faultInjector{kind: isChange, err: syscall.ENOSPC}, m.newDisk(t)
				f.from.Store(n)
				f.to.Store(end)
				_, err := pebble.Repair(t.Context(), smallConfig(errorfs.Wrap(disk, f)))
				hasFailed = err != nil
				m.expectNoWorse(t, disk, isSound, fmt.Sprintf("the writes from %d to %d fail", n, end))
			}
		}
	})
}

func TestRepairOnAFullDiskChangesNothing(t *testing.T) {
	t.Parallel()
	r := newRecorder(t)
	r.work(1)
	for _, m := range []moment{r.snapshot(), r.snapshot().withoutMarker()} {
		disk := m.newDisk(t)
		_, err := pebble.Repair(t.Context(), smallConfig(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, ".sst") {
				return syscall.ENOSPC
			}
			return nil
		}))))
		if !strings.Contains(fmt.Sprint(err), "needs free space") || !reflect.DeepEqual(readFiles(t, disk), m.files) {
			t.Errorf("Repair = %v, want it to ask for space and leave the files as they were", err)
		}
	}
}

// cutPowerAtEachStep runs work on the files of m. For each write that work makes, it returns several
// disks as a power failure just before that write may leave them. It also returns the disk after a
// power failure at the end.
func (m moment) cutPowerAtEachStep(t *testing.T, work func(vfs.FS)) (during map[string]vfs.FS, after vfs.FS) {
	rng := rand.New(rand.NewPCG(testenv.Seed(t), 1))
	disk := crashableFS{m.newDisk(t).CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rng})}
	during = map[string]vfs.FS{}
	var mu sync.Mutex
	work(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if !isChange(op) {
			return nil
		}

		percents := []int{0, 100}
		// Steps that change the store's own directory can survive in many combinations.
		if op.Kind == errorfs.OpRename || !strings.Contains(op.Path, "repair-building") {
			percents = append(percents, slices.Repeat([]int{50}, 8)...)
		}
		for _, percent := range percents {
			what := fmt.Sprintf("power failure %d, before a write to %s, keeps %d%% of the unsynced data", len(during), op.Path, percent)
			during[what] = cloneWithAtomicRenames(t, disk.MemFS, vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng})
		}
		return nil
	})))
	return during, disk.CrashClone(vfs.CrashCloneCfg{})
}

// cloneWithAtomicRenames is like CrashClone, which can keep both names of the directory with the old
// files. A real file system keeps one. The clone also keeps some removals of markers.
func cloneWithAtomicRenames(t *testing.T, disk *vfs.MemFS, cfg vfs.CrashCloneCfg) vfs.FS {
	clone := disk.CrashClone(cfg)
	names, _ := clone.List("data")
	slices.Sort(names)
	oldDirs := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !strings.Contains(name, "repair-") || name == "repair-building"
	})
	for _, name := range names {
		if _, err := disk.Stat("data/" + name); err == nil {
			continue
		}
		wasRenamed := len(oldDirs) > 1 && slices.Contains(oldDirs, name)
		wasRemoved := len(oldDirs) == 0 && strings.HasPrefix(name, "marker.") && cfg.RNG.IntN(100) < cfg.UnsyncedDataPercent
		if wasRenamed || wasRemoved {
			if err := clone.RemoveAll("data/" + name); err != nil {
				t.Error(err)
			}
		}
	}
	return clone
}

func TestPowerFailureAtEachStepOfARepair(t *testing.T) {
	forEachRepair(t, func(t *testing.T, m moment, isSound bool) {
		during, after := m.cutPowerAtEachStep(t, func(disk vfs.FS) {
			// The first repair fails just before its end, so that the steps of undoing it count too.
			failing := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if _, err := disk.Stat("data/repair-reading"); err == nil && op.Kind == errorfs.OpRemoveAll && op.Path == "data/repair-building" {
					return syscall.EIO
				}
				return nil
			}))
			if _, err := pebble.Repair(t.Context(), smallConfig(failing)); err == nil {
				t.Fatal("the first repair succeeds")
			}
			if _, err := pebble.Repair(t.Context(), smallConfig(disk)); err != nil {
				t.Fatal(err)
			}
		})
		t.Logf("%d power failures", len(during))
		for what, disk := range during {
			m.expectNoWorse(t, disk, isSound, what)
		}
		m.expectNoWorse(t, after, true, "a power failure at the end")
		if names, _ := after.List("data"); !strings.Contains(fmt.Sprint(names), "before-repair-") {
			t.Error("a power failure has undone a repair that had ended")
		}
	})
}

// A new store creates its markers, and each later start replaces the marker of the manifest.
func TestPowerFailureAtEachStepOfAMarker(t *testing.T) {
	testenv.Slow(t)
	testenv.RepetitionWithRace(t)
	t.Parallel()
	r := newRecorder(t)
	r.work(1)
	for _, m := range []moment{{}, r.snapshot()} {
		during, _ := m.cutPowerAtEachStep(t, func(disk vfs.FS) { m.expectNoWorse(t, disk, true, "no power failure") })
		t.Logf("%d power failures", len(during))
		for what, disk := range during {
			m.expectNoWorse(t, disk, true, what)
		}
	}
}

// After a failed repair, an operator may move the old files back and leave their empty directory.
func TestFilesThatWereMovedBackAreKept(t *testing.T) {
	t.Parallel()
	r := newRecorder(t)
	r.work(1)
	m := r.snapshot()
	for _, dir := range []string{"repair-moving", "repair-reading"} {
		for _, repairsAgain := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s,repair=%v", dir, repairsAgain), func(t *testing.T) {
				disk := m.newDisk(t)
				if err := disk.MkdirAll("data/"+dir, 0o700); err != nil {
					t.Fatal(err)
				}
				if repairsAgain {
					if _, err := pebble.Repair(t.Context(), smallConfig(disk)); err != nil {
						t.Fatal(err)
					}
				}
				m.expectNoWorse(t, disk, true, "the directory is empty")
			})
		}
	}
}
