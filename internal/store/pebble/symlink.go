package pebble

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// checkLinks returns an error if dir contains a symbolic link. The store never creates one. If
// another user had planted a link, for example as LOCK, writing through it would truncate a file
// elsewhere. The directory itself may be a link.
func checkLinks(dir string) error {
	entries, err := os.ReadDir(dir)
	// The directory is not on the local disk if the store uses another vfs.FS.
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if e.Type()&fs.ModeSymlink != 0 {
			return fmt.Errorf("%s is a symbolic link, which gopush never makes: remove it, and let only the user that runs gopush write to %s",
				filepath.Join(dir, e.Name()), dir)
		}
	}
	return err
}
