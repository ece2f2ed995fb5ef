package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

type file struct {
	path, content string
	mode          fs.FileMode
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// createAll creates the files, calls check, and returns their paths. After an error, it removes the
// files that it has created.
func createAll(files []file, check func() error) (created []string, err error) {
	defer func() {
		if err != nil {
			for _, path := range created {
				os.Remove(path)
			}
			created, err = nil, fmt.Errorf("%w; nothing was written", err)
		}
	}()
	for _, f := range files {
		if err := os.MkdirAll(filepath.Dir(f.path), 0o755); err != nil {
			return created, err
		}
		w, err := os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.mode)
		if errors.Is(err, fs.ErrExist) {
			return created, fmt.Errorf("%s already exists", f.path)
		} else if err != nil {
			return created, err
		}
		created = append(created, f.path)
		_, err = w.WriteString(f.content)
		// Chmod overrides the umask, which could keep the service from running its binary.
		if err := errors.Join(err, w.Chmod(f.mode), w.Sync(), w.Close()); err != nil {
			return created, err
		}
	}
	return created, check()
}
