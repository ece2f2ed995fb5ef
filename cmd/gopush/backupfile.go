package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// backupFile is a temporary file that gets its final name once it is complete. Only its owner can
// read it.
type backupFile struct {
	temporary *os.File
	name      string
	unsynced  int // bytes written since the last sync
}

// syncBytes is the number of bytes after which the file is synced. If the node uses the same disk,
// its pushes may have to wait until that many bytes are written.
const syncBytes = 4 << 20

// createBackup creates the temporary file for a backup. It fails if name already exists.
func createBackup(name string) (*backupFile, error) {
	if name == "" {
		return nil, errEmptyFileName
	}
	if _, err := os.Lstat(name); err == nil {
		return nil, fileExistsError(name)
	}
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.partial")
	if err != nil {
		return nil, err
	}
	return &backupFile{temporary: f, name: name}, nil
}

var errEmptyFileName = errors.New("the file name is empty; is a shell variable not set?")

func fileExistsError(name string) error {
	return fmt.Errorf("%s exists: name a new file, or remove this one", name)
}

// Write implements io.Writer.
func (f *backupFile) Write(p []byte) (int, error) {
	n, err := f.temporary.Write(p)
	f.unsynced += n
	if err == nil && f.unsynced >= syncBytes {
		f.unsynced = 0
		err = f.temporary.Sync()
	}
	return n, err
}

// commit syncs and closes the file, and gives it its final name.
func (f *backupFile) commit() error {
	if err := errors.Join(f.temporary.Sync(), f.temporary.Close()); err != nil {
		return err
	}
	err := os.Link(f.temporary.Name(), f.name) // Unlike Rename, Link never overwrites a file.
	if errors.Is(err, fs.ErrExist) {
		return fileExistsError(f.name)
	}
	if err != nil { // Some file systems do not support hard links.
		return os.Rename(f.temporary.Name(), f.name)
	}
	if dir, err := os.Open(filepath.Dir(f.name)); err == nil {
		_ = dir.Sync() // Some systems cannot sync a directory.
		dir.Close()
	}
	return nil
}

// discard removes the temporary file. It does not affect a file that commit has named.
func (f *backupFile) discard() {
	f.temporary.Close()
	os.Remove(f.temporary.Name())
}
