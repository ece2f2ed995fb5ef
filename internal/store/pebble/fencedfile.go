package pebble

import (
	"io/fs"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// fencedFile is a file whose writes go through a fence.
type fencedFile struct {
	vfs.File
	fence *fence
	name  string // empty for a directory

	// held during writes to a table, so that fencedFile.drop cannot run meanwhile
	mu      sync.Mutex
	dropped bool // the table was removed by fencedFile.drop; guarded by mu
}

func (w *fencedFile) write(do func() error) error {
	return w.fence.write(w.name, func() error {
		if !w.isTable() {
			return do()
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.dropped {
			return nil
		}
		return do()
	})
}

func (w *fencedFile) Write(p []byte) (int, error) {
	if strings.HasPrefix(w.fence.PathBase(w.name), "MANIFEST-") {
		w.fence.keepFinishedTables()
	}
	return len(p), w.write(func() error { _, err := w.File.Write(p); return err })
}

func (w *fencedFile) WriteAt(p []byte, at int64) (int, error) {
	return len(p), w.write(func() error { _, err := w.File.WriteAt(p, at); return err })
}

func (w *fencedFile) Sync() error     { return w.write(w.File.Sync) }
func (w *fencedFile) SyncData() error { return w.write(w.File.SyncData) }

func (w *fencedFile) SyncTo(length int64) (full bool, err error) {
	err = w.write(func() (err error) { full, err = w.File.SyncTo(length); return err })
	return full, err
}

// Stat treats an error like a failed write, because pebble calls it on a log that it is writing.
func (w *fencedFile) Stat() (vfs.FileInfo, error) {
	info, err := w.File.Stat()
	if err != nil {
		w.fence.fail(err)
		return emptyFileInfo{}, nil
	}
	return info, nil
}

// Preallocate reserves space. An error does not fail the instance.
func (w *fencedFile) Preallocate(offset, length int64) error {
	if w.fence.failure() != nil {
		return nil
	}
	return w.File.Preallocate(offset, length)
}

// Close closes the file even after a failure, so that the descriptor is released.
func (w *fencedFile) Close() error {
	if !w.fence.finishTable(w) {
		return nil
	}
	err := w.File.Close()
	return w.write(func() error { return err })
}

// discardFile replaces a file that is created after a failure. It discards all writes.
type discardFile struct{ vfs.File }

func (discardFile) Write(p []byte) (int, error)            { return len(p), nil }
func (discardFile) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }
func (discardFile) Read([]byte) (int, error)               { return 0, fs.ErrNotExist }
func (discardFile) ReadAt([]byte, int64) (int, error)      { return 0, fs.ErrNotExist }
func (discardFile) Stat() (vfs.FileInfo, error)            { return emptyFileInfo{}, nil }
func (discardFile) Preallocate(_, _ int64) error           { return nil }
func (discardFile) Prefetch(_, _ int64) error              { return nil }
func (discardFile) SyncTo(int64) (bool, error)             { return true, nil }
func (discardFile) SyncData() error                        { return nil }
func (discardFile) Sync() error                            { return nil }
func (discardFile) Close() error                           { return nil }
func (discardFile) Fd() uintptr                            { return vfs.InvalidFd }

// emptyFileInfo describes a discardFile.
type emptyFileInfo struct{ vfs.FileInfo }

func (emptyFileInfo) Size() int64 { return 0 }
