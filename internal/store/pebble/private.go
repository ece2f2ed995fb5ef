package pebble

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// privateFS wraps the local file system so that only the user that runs gopush can read new files,
// since they contain messages. By default, pebble makes its files readable by all users.
type privateFS struct{ vfs.FS }

const (
	privateDirMode  = 0o700
	privateFileMode = 0o600
)

func (p privateFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := p.FS.Create(name, c)
	restrictFile(name, err)
	return file, err
}

func (p privateFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := p.FS.OpenReadWrite(name, c, opts...)
	restrictFile(name, err)
	return file, err
}

func (p privateFS) Lock(name string) (io.Closer, error) {
	lock, err := p.FS.Lock(name)
	restrictFile(name, err)
	return lock, err
}

// restrictFile removes the permissions of other users from the named file. err is the result of
// opening the file; if it is not nil, restrictFile does nothing. A failure to change the
// permissions is ignored, because the directory is restricted too, and some file systems have no
// permissions.
func restrictFile(name string, err error) {
	if err == nil {
		_ = os.Chmod(name, privateFileMode)
	}
}

// Unwrap implements vfs.FS.
func (p privateFS) Unwrap() vfs.FS { return p.FS }

// restrict removes the permissions of other users from dir and its files, which may have been
// created with wider permissions.
func (privateFS) restrict(dir string) error {
	err := restrictTo(privateDirMode, dir)
	entries, readErr := os.ReadDir(dir)
	err = errors.Join(err, readErr)
	for _, e := range entries {
		if e.Type().IsRegular() {
			err = errors.Join(err, restrictTo(privateFileMode, filepath.Join(dir, e.Name())))
		}
	}
	return err
}

func restrictTo(mode fs.FileMode, name string) error {
	info, err := os.Stat(name)
	if err != nil || info.Mode().Perm()&^mode == 0 {
		return err
	}
	return os.Chmod(name, mode)
}
