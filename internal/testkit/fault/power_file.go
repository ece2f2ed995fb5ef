//go:build proof

package fault

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// pageBytes is the size of an atomic write to the disk.
const pageBytes = 4096

// file is the equivalent of an inode: the contents that names refer to. It is guarded by
// powerLossFS.mu.
type file struct {
	p       *powerLossFS
	path    string // path of the hidden file with the synced contents
	disk    *os.File
	handles int // number of open handles; disk is nil if there are none
	refs    int // reference count: live names, synced names and open handles

	size  int64
	pages map[int64][]byte // unsynced pages, by number; each has pageBytes bytes
}

// open returns a new handle for f.
func (f *file) open(name string) (vfs.File, error) {
	if f.disk == nil {
		disk, err := os.OpenFile(f.path, os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		f.disk = disk
	}
	f.handles++
	f.refs++
	return &openFile{file: f, name: name}, nil
}

func (f *file) close() error {
	var err error
	f.handles--
	if f.handles == 0 {
		err, f.disk = f.disk.Close(), nil
	}
	f.release()
	return err
}

// release drops a reference, and removes the contents after the last one.
func (f *file) release() {
	f.refs--
	if f.refs == 0 {
		_ = os.Remove(f.path)
	}
}

func (f *file) readAt(b []byte, at int64) (n int, err error) {
	for n < len(b) && at < f.size {
		number, pageOffset := at/pageBytes, at%pageBytes
		length := min(int64(len(b)-n), pageBytes-pageOffset, f.size-at)
		into := b[n : n+int(length)]
		if page := f.pages[number]; page != nil {
			copy(into, page[pageOffset:])
		} else if err := f.readSynced(into, at); err != nil {
			return n, err
		}
		n += len(into)
		at += length
	}
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// readSynced reads the synced contents. Bytes beyond their end read as zeros.
func (f *file) readSynced(b []byte, at int64) error {
	n, err := f.disk.ReadAt(b, at)
	if errors.Is(err, io.EOF) {
		clear(b[n:])
		err = nil
	}
	return err
}

func (f *file) writeAt(b []byte, at int64) error {
	for len(b) > 0 {
		number, pageOffset := at/pageBytes, at%pageBytes
		page := f.pages[number]
		if page == nil {
			page = make([]byte, pageBytes)
			if err := f.readSynced(page, number*pageBytes); err != nil {
				return err
			}
			f.pages[number] = page
		}
		n := copy(page[pageOffset:], b)
		b, at = b[n:], at+int64(n)
		f.size = max(f.size, at)
	}
	return nil
}

// sync writes unsynced pages to the disk. It calls shouldSync for each page, and skips the page if
// shouldSync returns false.
func (f *file) sync(shouldSync func() bool) error {
	disk := f.disk
	if disk == nil && len(f.pages) > 0 {
		opened, err := os.OpenFile(f.path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		defer opened.Close()
		disk = opened
	}
	for number, page := range f.pages {
		if !shouldSync() {
			continue
		}
		at := number * pageBytes
		if _, err := disk.WriteAt(page[:min(pageBytes, f.size-at)], at); err != nil {
			return err
		}
		delete(f.pages, number)
	}
	return nil
}

// openFile is a handle of an open file.
type openFile struct {
	*file
	name   string
	offset int64
	closed bool
}

func (o *openFile) Read(b []byte) (int, error) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	n, err := o.readAt(b, o.offset)
	o.offset += int64(n)
	if n > 0 {
		err = nil
	}
	return n, err
}

func (o *openFile) ReadAt(b []byte, at int64) (int, error) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	return o.readAt(b, at)
}

func (o *openFile) Write(b []byte) (int, error) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	err := o.writeAt(b, o.offset)
	o.offset += int64(len(b))
	return len(b), err
}

func (o *openFile) WriteAt(b []byte, at int64) (int, error) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	return len(b), o.writeAt(b, at)
}

func (o *openFile) Close() error {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	if o.closed {
		return fs.ErrClosed
	}
	o.closed = true
	return o.close()
}

func (o *openFile) Stat() (vfs.FileInfo, error) {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	return fileInfo{name: o.name, size: o.size}, nil
}

func (o *openFile) Sync() error {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	return o.sync(always)
}

func (o *openFile) SyncData() error { return o.Sync() }

// SyncTo does nothing, because it does not guarantee durability.
func (o *openFile) SyncTo(int64) (bool, error)   { return false, nil }
func (o *openFile) Preallocate(_, _ int64) error { return nil }
func (o *openFile) Prefetch(_, _ int64) error    { return nil }
func (o *openFile) Fd() uintptr                  { return vfs.InvalidFd }

// fileInfo describes a file.
type fileInfo struct {
	name string
	size int64
}

func (i fileInfo) Name() string           { return i.name }
func (i fileInfo) Size() int64            { return i.size }
func (i fileInfo) Mode() fs.FileMode      { return 0o644 }
func (i fileInfo) ModTime() time.Time     { return time.Time{} }
func (i fileInfo) IsDir() bool            { return false }
func (i fileInfo) Sys() any               { return nil }
func (i fileInfo) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
