package pebble_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gopush/internal/store/pebble"
)

// The store does not follow a symbolic link that another user has planted in the data directory.
func TestSymlinksInDataFolderAreRefused(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"LOCK", "000002.log"} {
		dir, target := t.TempDir(), filepath.Join(t.TempDir(), "precious")
		if err := os.WriteFile(target, []byte("text"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Skip(err)
		}
		s, err := pebble.Open(pebble.Config{Dir: dir})
		if err == nil {
			s.Close()
		}
		if err == nil || !strings.Contains(err.Error(), filepath.Join(dir, name)+" is a symbolic link") {
			t.Errorf("Open with a link %s: %v, want an error that names the link", name, err)
		}
		if text, err := os.ReadFile(target); string(text) != "text" || err != nil {
			t.Errorf("the file behind the link %s has %q (%v), want it untouched", name, text, err)
		}
	}
}

// The data directory itself may be a symbolic link, for example to another disk.
func TestTheDataFolderMayBeALink(t *testing.T) {
	t.Parallel()
	link := filepath.Join(t.TempDir(), "data")
	if err := os.Symlink(t.TempDir(), link); err != nil {
		t.Skip(err)
	}
	s, err := pebble.Open(pebble.Config{Dir: link})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
}
