package records

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	maxLog       = 4 << 20  // size at which a log is converted into a table
	inMemory     = 16 << 20 // size limit for records that are kept in memory
	filesAtLeast = 16       // spread records over this many files, so removing one loses few
	lockName     = "LOCK"
	folderMode   = 0o700
)

// files manages the logs and tables of one directory, on disk or in memory.
type files struct {
	cfg      *Config
	in       vfs.FS
	dir      string
	lock     io.Closer
	maxBytes int64

	all    []file   // the oldest first
	log    vfs.File // the open log, which is the last element of all; may be nil
	isFull bool     // writing fails, and a warning was logged

	foreign []foreignFile // the oldest first
}

// foreignFile is a file of another format version, left by an upgrade or a rollback. This version
// cannot read it, but keeps it within the usual limits in case the other version runs again.
type foreignFile struct {
	name     string
	size     int64
	modified time.Time // no record in the file is newer
}

func openFiles(cfg *Config) files {
	disk := cfg.FS
	if disk == nil {
		disk = vfs.Default
	}
	f := files{cfg: cfg, in: disk, dir: cfg.Dir, maxBytes: cfg.MaxBytes}
	if cfg.Dir != "" {
		err := f.open()
		if err == nil {
			return f
		}
		cfg.Log.Warn("records of connections are in memory only: gopush why does not know what was before the last start", "dir", cfg.Dir, "err", err)
	}
	f = files{cfg: cfg, in: vfs.NewMem(), dir: "records", maxBytes: min(cfg.MaxBytes, inMemory)}
	if err := f.open(); err != nil { // cannot happen with an in-memory file system
		cfg.Log.Error("records of connections are not kept", "err", err)
	}
	return f
}

// open locks the directory and loads the list of its files.
func (f *files) open() (err error) {
	if err = f.in.MkdirAll(f.dir, folderMode); err != nil {
		return err
	}
	if f.lock, err = f.in.Lock(f.path(lockName)); err != nil {
		return err
	}
	names, err := f.in.List(f.dir)
	if err != nil {
		return errors.Join(err, f.lock.Close())
	}
	for _, name := range names {
		if found, ok := parseName(name); ok {
			f.all = append(f.all, found)
		} else if strings.HasSuffix(name, halfSuffix) {
			f.remove(name)
		} else if isOtherVersion(name) {
			f.addForeign(name)
		}
	}
	slices.SortFunc(f.foreign, func(a, b foreignFile) int { return a.modified.Compare(b.modified) })
	slices.SortFunc(f.all, func(a, b file) int { return cmp.Or(cmp.Compare(a.began, b.began), cmp.Compare(a.name(), b.name())) })
	for i := 0; i < len(f.all); {
		if f.take(i) {
			i++
		} else {
			f.all = slices.Delete(f.all, i, i+1)
		}
	}
	f.prune()
	return nil
}

// addForeign adds the named file to f.foreign, unless it is not a regular file.
func (f *files) addForeign(name string) {
	if info, err := f.in.Stat(f.path(name)); err == nil && info.Mode().IsRegular() {
		f.foreign = append(f.foreign, foreignFile{name, info.Size(), info.ModTime()})
	}
}

func (f *files) path(name string) string { return f.in.PathJoin(f.dir, name) }

// take checks the file f.all[i], left by an earlier process, and reports whether it is usable. It
// converts a log into a table, which is quick because logs are small.
func (f *files) take(i int) bool {
	found := &f.all[i]
	if !found.table {
		// The table exists, but the process ended before it removed the log.
		if i+1 < len(f.all) && f.all[i+1].began == found.began {
			f.remove(found.name())
			return false
		}
		return f.takeLog(found)
	}
	info, err := f.in.Stat(f.path(found.name()))
	if err == nil && (info.Size() == 0 || info.Size()%blockSize != 0) {
		err = errDamaged
	}
	if err != nil {
		f.discard(found, err)
		return false
	}
	found.size = info.Size()
	return true
}

// takeLog converts the intact part of a log into a table, and reports whether that succeeded.
func (f *files) takeLog(found *file) bool {
	log, err := readAll(f.in, f.path(found.name()))
	if err == nil && len(log) > 0 && whole(log) == 0 {
		err = errDamaged
	}
	if err == nil {
		err = f.makeTable(found, log[:whole(log)])
	}
	if err != nil {
		f.discard(found, err)
	}
	return err == nil && found.size > 0
}

// makeTable writes the table of a log, and removes the log.
func (f *files) makeTable(of *file, log []byte) error {
	t := file{began: of.began, table: true}
	content, err := sorted(log)
	if err == nil && len(content) > 0 {
		half := f.path(t.name() + halfSuffix)
		if err = f.create(half, content); err == nil {
			err = f.in.Rename(half, f.path(t.name()))
		}
	}
	if err != nil {
		return err
	}
	f.remove(of.name())
	t.size = int64(len(content))
	*of = t
	return nil
}

func (f *files) create(name string, content []byte) error {
	w, err := f.in.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = w.Write(content)
	return errors.Join(err, w.Close())
}

// write appends entries to the log, and reports whether it succeeded.
func (f *files) write(entries []byte) bool {
	f.prune()
	if !f.hasRoom() {
		return false
	}
	if f.log == nil && !f.beginLog() {
		return false
	}
	last := &f.all[len(f.all)-1]
	b := appendBlock(nil, entries)
	// After an error, the next write overwrites the partial block.
	if _, err := f.log.WriteAt(b, last.size); err != nil {
		f.complain(err)
		return false
	}
	f.isFull = false
	if last.size += int64(len(b)); last.size >= min(maxLog, f.maxBytes/filesAtLeast) {
		f.endLog()
	}
	return true
}

// hasRoom reports whether at least MinFreeBytes are free. That space is reserved for messages.
func (f *files) hasRoom() bool {
	if f.cfg.MinFreeBytes == 0 {
		return true
	}
	usage, err := f.in.GetDiskUsage(f.dir)
	if err != nil || usage.AvailBytes >= uint64(f.cfg.MinFreeBytes) {
		return true
	}
	f.complain(errors.New("the disk is nearly full: see min_free_bytes"))
	return false
}

// complain logs that records cannot be written. It logs only once until a write succeeds.
func (f *files) complain(err error) {
	if !f.isFull {
		f.cfg.Log.Warn("connections are not recorded", "dir", f.dir, "err", err)
	}
	f.isFull = true
}

func (f *files) beginLog() bool {
	next := file{began: f.cfg.Now().UnixMilli()}
	if len(f.all) > 0 {
		next.began = max(next.began, f.all[len(f.all)-1].began+1)
	}
	var err error
	if f.log, err = f.in.OpenReadWrite(f.path(next.name()), vfs.WriteCategoryUnspecified); err != nil {
		f.log = nil
		f.complain(err)
		return false
	}
	f.all = append(f.all, next)
	return true
}

// endLog closes the log and converts it into a table. If that fails, the log file is kept.
func (f *files) endLog() {
	last := &f.all[len(f.all)-1]
	log := make([]byte, last.size)
	_, err := f.log.ReadAt(log, 0)
	if err == io.EOF {
		err = nil
	}
	err = errors.Join(err, f.log.Close())
	f.log = nil
	if err == nil {
		err = f.makeTable(last, log)
	}
	if err != nil {
		f.cfg.Log.Warn("records of connections are not sorted", "dir", f.dir, "err", err)
	}
}

// prune removes the oldest files while they are expired or the total size exceeds the limit.
// Files of other format versions are removed first, because no query can use them.
func (f *files) prune() {
	total := int64(0)
	for i := range f.all {
		total += f.all[i].size
	}
	for i := range f.foreign {
		total += f.foreign[i].size
	}
	oldest := f.cfg.Now().Add(-f.cfg.Keep).UnixMilli()
	for len(f.foreign) > 0 && (f.foreign[0].modified.UnixMilli() < oldest || total > f.maxBytes) {
		total -= f.foreign[0].size
		f.remove(f.foreign[0].name)
		f.foreign = f.foreign[1:]
	}
	for len(f.all) > 1 && (f.all[1].began < oldest || total > f.maxBytes) {
		total -= f.all[0].size
		f.remove(f.all[0].name())
		f.all = slices.Delete(f.all, 0, 1)
	}
}

// remove removes a file. If that fails, the file is found again at the next start.
func (f *files) remove(name string) {
	if err := f.in.Remove(f.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.cfg.Log.Warn("file not removed", "dir", f.dir, "name", name, "err", err)
	}
}

// discard removes a file that cannot be used.
func (f *files) discard(which *file, why error) {
	f.cfg.Log.Warn("records of connections are lost", "from", time.UnixMilli(which.began).UTC(), "file", f.path(which.name()), "err", why)
	f.remove(which.name())
}

// giveUp removes a file that a reader could not use.
func (f *files) giveUp(which *file, why error) {
	i := slices.IndexFunc(f.all, func(a file) bool { return a.name() == which.name() })
	if i < 0 {
		return
	}
	if i == len(f.all)-1 && f.log != nil {
		f.log.Close()
		f.log = nil
	}
	f.discard(&f.all[i], why)
	f.all = slices.Delete(f.all, i, i+1)
}

func (f *files) list() []file { return slices.Clone(f.all) }

func (f *files) close() {
	if f.log != nil {
		f.log.Close()
	}
	if f.lock != nil {
		f.lock.Close()
	}
}
