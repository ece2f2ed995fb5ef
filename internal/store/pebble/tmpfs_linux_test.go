package pebble_test

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/pebble"
	"gopush/internal/testkit"
)

// TestFullTmpfs is TestFullDisk on a real file system that is really full.
func TestFullTmpfs(t *testing.T) {
	t.Parallel()
	mount := testkit.MountSmallDisk(t, 32)
	cfg := pebble.Config{Dir: filepath.Join(mount, "data"), MemTableBytes: 256 << 10}
	s := mustOpen(t, cfg)
	h := newHistory(math.MaxInt)
	h.appendRounds(t, s, 100)
	fill := filepath.Join(mount, "fill")
	fillDisk(t, fill)
	h.appendRounds(t, s, 200)
	err := h.tryAppend(t, s)
	if !errors.Is(err, store.ErrUnavailable) || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Append on a full disk = %v, want ErrUnavailable because of ENOSPC", err)
	}
	if err := s.Healthy(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Healthy on a full disk = %v, want ENOSPC", err)
	}
	// Reads may fail here, if a commit was stalled on a full memtable when the disk became full.
	if _, err := s.Info(t.Context(), h.keys[0].name); err == nil {
		h.check(t, "on a full disk", s)
	}

	if err := os.Remove(fill); err != nil {
		t.Fatal(err)
	}
	h.awaitRecovery(t, s)
	h.check(t, "after space was freed", s)
	h.appendRounds(t, s, 10)
	if err := s.Close(); err != nil {
		t.Fatalf("Close: %v", err)
	}
	h.check(t, "after opening again", mustOpen(t, cfg))
}

// fillDisk writes to name until nothing more fits.
func fillDisk(t *testing.T, name string) {
	t.Helper()
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, size := range []int{1 << 20, 4 << 10} {
		for err = nil; err == nil; {
			_, err = f.Write(make([]byte, size))
		}
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
}
