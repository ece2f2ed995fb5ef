package testkit

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"

	"gopush/internal/testkit/testenv"
)

// MountSmallDisk mounts a tmpfs with the given size in MiB, and returns its path.
func MountSmallDisk(t *testing.T, size int) string {
	t.Helper()
	testenv.Root(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%dm", size)); err != nil {
		t.Fatalf("mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		// A process that a parallel test has just forked may still hold a file of the disk.
		var err error
		Poll(func() bool {
			err = syscall.Unmount(dir, 0)
			return !errors.Is(err, syscall.EBUSY)
		})
		if err != nil {
			t.Errorf("unmount: %v", err)
		}
	})
	return dir
}

// FillDisk writes to the named file until the file has the given size in bytes, or the disk is
// full.
func FillDisk(t *testing.T, name string, size int) {
	t.Helper()
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	// Write pieces of 1 MiB first, and then fill the remaining space with pieces of 4 KiB.
	for _, piece := range []int{1 << 20, 4 << 10} {
		for err = nil; err == nil && size > 0; size -= piece {
			_, err = f.Write(make([]byte, piece))
		}
	}
	if err != nil && !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("fill the disk: %v", err)
	}
}
