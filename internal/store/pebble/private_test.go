//go:build unix

package pebble_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"gopush/internal/store/pebble"
)

// Other users of the machine cannot read the store's files, even if an earlier version made them
// readable.
func TestFilesArePrivate(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	cfg := pebble.Config{Dir: dir, MemTableBytes: 64 << 10}
	s := mustOpen(t, cfg)
	// The messages need more than one journal.
	mustAppendChain(t, s, time.Now(), "k", 5000, time.Hour)
	closeAndCheckModes(t, "a new store", s, dir)

	err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			return os.Chmod(name, 0o755)
		}
		return os.Chmod(name, 0o644)
	})
	if err != nil {
		t.Fatal(err)
	}
	closeAndCheckModes(t, "an older store that was opened", mustOpen(t, cfg), dir)
}

// closeAndCheckModes closes the store first, because a running store creates files in the
// background. Such a file is protected only by its directory until its mode has been set.
func closeAndCheckModes(t *testing.T, label string, s *pebble.Store, dir string) {
	t.Helper()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	files := 0
	err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		want := fs.FileMode(0o600)
		if e.IsDir() {
			want = 0o700
		} else {
			files++
		}
		info, err := e.Info()
		if err == nil && info.Mode().Perm() != want {
			t.Errorf("%s: %s has mode %o, want %o", label, name, info.Mode().Perm(), want)
		}
		return err
	})
	if err != nil || files < 4 {
		t.Errorf("%s: %d files, %v", label, files, err)
	}
}
