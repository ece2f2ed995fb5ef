//go:build proof

package fault

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// powerLossFS is a file system that writes only synced data to the underlying disk. File contents
// reach the disk when the file is synced. Created, renamed and removed names reach it when their
// directory is synced. Everything else stays in memory, so any exit of the process acts as a power
// failure. Directories themselves are created on the disk immediately.
//
// The contents of a file are stored under a hidden name, and its visible names are hard links to
// it. The underlying disk is never synced, because it does not really lose power.
type powerLossFS struct {
	vfs.FS // the underlying disk

	mu        sync.Mutex      // guards all below, and all files and directories
	dirs      map[string]*dir // the directories used so far, by path
	fileCount int             // number of hidden names created
}

// dir is a directory with files.
type dir struct {
	path   string
	live   map[string]*file // by name, as the process sees them
	synced map[string]*file // as they are on the disk
}

// hiddenDir is the name of the subdirectory that holds the contents of a directory's files.
const hiddenDir = ".synced"

func newPowerLossFS(disk vfs.FS) *powerLossFS { return &powerLossFS{FS: disk, dirs: map[string]*dir{}} }

// splitPath returns the directory and the base name of name. The directory's hidden files are
// recreated on first use.
func (p *powerLossFS) splitPath(name string) (*dir, string, error) {
	name = filepath.Clean(name)
	path, base := filepath.Dir(name), filepath.Base(name)
	d, err := p.loadDir(path)
	return d, base, err
}

func (p *powerLossFS) loadDir(path string) (*dir, error) {
	if d := p.dirs[path]; d != nil {
		return d, nil
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	d := &dir{path: path, live: map[string]*file{}, synced: map[string]*file{}}
	if err := errors.Join(os.RemoveAll(filepath.Join(path, hiddenDir)), os.Mkdir(filepath.Join(path, hiddenDir), 0o755)); err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !e.Type().IsRegular() || e.Name() == "LOCK" {
			continue
		}
		info, err := e.Info()
		if err != nil {
			return nil, err
		}
		f := p.newFile(d)
		if err := os.Link(filepath.Join(path, e.Name()), f.path); err != nil {
			return nil, err
		}
		f.size, f.refs = info.Size(), 2
		d.live[e.Name()], d.synced[e.Name()] = f, f
	}
	p.dirs[path] = d
	return d, nil
}

func (p *powerLossFS) newFile(d *dir) *file {
	p.fileCount++
	return &file{p: p, path: filepath.Join(d.path, hiddenDir, fmt.Sprint(p.fileCount)), pages: map[int64][]byte{}}
}

// setName gives f the name base, in memory only. If f is nil, it removes the name.
func (d *dir) setName(base string, f *file) {
	previous := d.live[base]
	if f == nil {
		delete(d.live, base)
	} else {
		f.refs++
		d.live[base] = f
	}
	if previous != nil {
		previous.release()
	}
}

// sync writes changed names to the disk. It calls shouldSync for each change, and skips the change
// if shouldSync returns false.
func (d *dir) sync(shouldSync func() bool) error {
	for base, f := range d.live {
		if d.synced[base] == f || !shouldSync() {
			continue
		}
		if err := d.link(base, f); err != nil {
			return err
		}
	}
	for base, f := range d.synced {
		if d.live[base] != nil || !shouldSync() {
			continue
		}
		if err := os.Remove(filepath.Join(d.path, base)); err != nil {
			return err
		}
		delete(d.synced, base)
		f.release()
	}
	return nil
}

// link gives f the name base on the disk.
func (d *dir) link(base string, f *file) error {
	next := filepath.Join(d.path, hiddenDir, "next")
	if err := os.Link(f.path, next); err != nil {
		return err
	}
	if err := os.Rename(next, filepath.Join(d.path, base)); err != nil {
		return err
	}
	previous := d.synced[base]
	f.refs++
	d.synced[base] = f
	if previous != nil {
		previous.release()
	}
	return nil
}

// cutPower writes a random share of the unsynced data to the disk. It blocks all later operations,
// so the process must exit afterwards.
func (p *powerLossFS) cutPower(percent int) {
	p.mu.Lock() // never unlocked
	shouldSync := func() bool { return rand.IntN(100) < percent }
	for _, d := range p.dirs {
		for _, f := range d.live {
			_ = f.sync(shouldSync)
		}
		_ = d.sync(shouldSync)
	}
}

func always() bool { return true }

// Create implements vfs.FS.
func (p *powerLossFS) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d, base, err := p.splitPath(name)
	if err != nil {
		return nil, err
	}
	f := p.newFile(d)
	disk, err := os.OpenFile(f.path, os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	f.disk = disk
	d.setName(base, f)
	return f.open(base)
}

// find returns the file called name.
func (p *powerLossFS) find(op, name string) (*dir, *file, error) {
	d, base, err := p.splitPath(name)
	if err == nil && d.live[base] == nil {
		err = &fs.PathError{Op: op, Path: name, Err: fs.ErrNotExist}
	}
	if err != nil {
		return nil, nil, err
	}
	return d, d.live[base], nil
}

// Open implements vfs.FS.
func (p *powerLossFS) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, f, err := p.find("open", name)
	if err != nil {
		return nil, err
	}
	return f.open(filepath.Base(name))
}

// OpenReadWrite implements vfs.FS.
func (p *powerLossFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	file, err := p.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return p.Create(name, c)
	}
	return file, err
}

// OpenDir implements vfs.FS.
func (p *powerLossFS) OpenDir(name string) (vfs.File, error) {
	file, err := p.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &openDir{File: file, p: p, path: filepath.Clean(name)}, nil
}

// Link implements vfs.FS.
func (p *powerLossFS) Link(from, to string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, f, err := p.find("link", from)
	if err != nil {
		return err
	}
	d, base, err := p.splitPath(to)
	if err != nil {
		return err
	}
	if d.live[base] != nil {
		return &fs.PathError{Op: "link", Path: to, Err: fs.ErrExist}
	}
	d.setName(base, f)
	return nil
}

// Remove implements vfs.FS.
func (p *powerLossFS) Remove(name string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	d, _, err := p.find("remove", name)
	if err == nil {
		d.setName(filepath.Base(name), nil)
	}
	return err
}

// RemoveAll implements vfs.FS.
func (p *powerLossFS) RemoveAll(name string) error {
	if err := p.Remove(name); err == nil || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return p.FS.RemoveAll(name)
	}
	return nil
}

// Rename implements vfs.FS.
func (p *powerLossFS) Rename(from, to string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rename(from, to)
}

func (p *powerLossFS) rename(from, to string) error {
	old, f, err := p.find("rename", from)
	if err != nil {
		return err
	}
	d, base, err := p.splitPath(to)
	if err != nil {
		return err
	}
	d.setName(base, f)
	old.setName(filepath.Base(from), nil)
	return nil
}

// ReuseForWrite implements vfs.FS.
func (p *powerLossFS) ReuseForWrite(from, to string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.rename(from, to); err != nil {
		return nil, err
	}
	_, f, err := p.find("open", to)
	if err != nil {
		return nil, err
	}
	return f.open(filepath.Base(to))
}

// List implements vfs.FS.
func (p *powerLossFS) List(path string) (names []string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d, err := p.loadDir(filepath.Clean(path))
	if err != nil {
		return nil, err
	}
	for base := range d.live {
		names = append(names, base)
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if e.IsDir() && e.Name() != hiddenDir {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, err
}

// Stat implements vfs.FS.
func (p *powerLossFS) Stat(name string) (vfs.FileInfo, error) {
	baseInfo, err := p.FS.Stat(name)
	if err == nil && baseInfo.IsDir() {
		return baseInfo, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dirs[filepath.Dir(filepath.Clean(name))] == nil {
		// Stat must not adopt a directory: pebble also stats files in directories that it does not
		// use.
		return baseInfo, err
	}
	_, f, err := p.find("stat", name)
	if err != nil {
		return nil, err
	}
	return fileInfo{name: filepath.Base(name), size: f.size}, nil
}

// Unwrap implements vfs.FS.
func (p *powerLossFS) Unwrap() vfs.FS { return p.FS }

// openDir is an open directory. Syncing it writes its names to the disk.
type openDir struct {
	vfs.File
	p    *powerLossFS
	path string
}

func (o *openDir) Sync() error {
	o.p.mu.Lock()
	defer o.p.mu.Unlock()
	d := o.p.dirs[o.path]
	if d == nil {
		return nil // no file in the directory was used
	}
	return d.sync(always)
}

func (o *openDir) SyncData() error { return o.Sync() }
