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
	maxLogBytes    = 4 << 20  // size at which a log file is converted into a sorted table file
	maxMemoryBytes = 16 << 20 // size limit for records that are kept in memory
	// minFiles is the number of files over which the size limit is at least spread, so that
	// removing the oldest file loses only a small part of the records.
	minFiles     = 16
	lockFileName = "LOCK"
	dirMode      = 0o700
)

// directory manages the logs and tables of one directory, on disk or in memory.
type directory struct {
	cfg      *Config
	fs       vfs.FS
	dir      string
	lock     io.Closer
	maxBytes int64

	files     []file   // the logs and tables, oldest first
	log       vfs.File // the open log, which is the last element of files; may be nil
	unindexed segment  // the end of the open log, which is not in its segments yet
	isFailing bool     // writing fails, and a warning was logged
	// openedAt is the Unix millisecond at which the directory was opened, or 0 once it has had a log.
	openedAt int64

	foreign []foreignFile // files of other format versions, oldest first
}

// foreignFile is a file of another format version, left by an upgrade or a rollback. This version
// cannot read it, but keeps it within the usual limits in case the other version runs again.
type foreignFile struct {
	name     string
	size     int64
	modified time.Time // no record in the file is newer
}

func openDirectory(cfg *Config) directory {
	disk := cfg.FS
	if disk == nil {
		disk = vfs.Default
	}
	d := directory{cfg: cfg, fs: disk, dir: cfg.Dir, maxBytes: cfg.MaxBytes}
	if cfg.Dir != "" {
		err := d.open()
		if err == nil {
			return d
		}
		cfg.Log.Warn("records of connections are in memory only: gopush why does not know what was before the last start", "dir", cfg.Dir, "err", err)
	}
	d = directory{cfg: cfg, fs: vfs.NewMem(), dir: "records", maxBytes: min(cfg.MaxBytes, maxMemoryBytes)}
	if err := d.open(); err != nil { // cannot happen with an in-memory file system
		cfg.Log.Error("records of connections are not kept", "err", err)
	}
	return d
}

// open locks the directory and loads the list of its files.
func (d *directory) open() (err error) {
	d.openedAt = d.cfg.Now().UnixMilli()
	if err = d.fs.MkdirAll(d.dir, dirMode); err != nil {
		return err
	}
	if d.lock, err = d.fs.Lock(d.path(lockFileName)); err != nil {
		return err
	}
	names, err := d.fs.List(d.dir)
	if err != nil {
		return errors.Join(err, d.lock.Close())
	}
	for _, name := range names {
		if found, ok := parseFileName(name); ok {
			d.files = append(d.files, found)
		} else if strings.HasSuffix(name, tempSuffix) {
			d.remove(name)
		} else if isOtherVersion(name) {
			d.addForeign(name)
		}
	}
	slices.SortFunc(d.foreign, func(a, b foreignFile) int { return a.modified.Compare(b.modified) })
	slices.SortFunc(d.files, func(a, b file) int {
		return cmp.Or(cmp.Compare(a.createdAt, b.createdAt), cmp.Compare(a.name(), b.name()))
	})
	for i := 0; i < len(d.files); {
		if d.recoverFile(i) {
			i++
		} else {
			d.files = slices.Delete(d.files, i, i+1)
		}
	}
	d.prune()
	return nil
}

// addForeign adds the named file to d.foreign, unless it is not a regular file.
func (d *directory) addForeign(name string) {
	if info, err := d.fs.Stat(d.path(name)); err == nil && info.Mode().IsRegular() {
		d.foreign = append(d.foreign, foreignFile{name, info.Size(), info.ModTime()})
	}
}

func (d *directory) path(name string) string { return d.fs.PathJoin(d.dir, name) }

// recoverFile checks the file d.files[i], left by an earlier process, and reports whether it is
// usable. It converts a log into a table, which is quick because logs are small.
func (d *directory) recoverFile(i int) bool {
	found := &d.files[i]
	if !found.isTable {
		// If the next file is the table of this log, the process ended after the conversion but
		// before it removed the log.
		if i+1 < len(d.files) && d.files[i+1].createdAt == found.createdAt {
			d.remove(found.name())
			return false
		}
		return d.recoverLog(found)
	}
	info, err := d.fs.Stat(d.path(found.name()))
	if err == nil && (info.Size() == 0 || info.Size()%blockSize != 0) {
		err = errDamaged
	}
	if err != nil {
		d.discard(found, err)
		return false
	}
	found.size = info.Size()
	return true
}

// recoverLog converts the intact part of a log into a table, and reports whether that succeeded.
func (d *directory) recoverLog(found *file) bool {
	log, err := readFile(d.fs, d.path(found.name()))
	if err == nil && len(log) > 0 && intactLength(log) == 0 {
		err = errDamaged
	}
	if err == nil {
		err = d.convertToTable(found, log[:intactLength(log)])
	}
	if err != nil {
		d.discard(found, err)
	}
	return err == nil && found.size > 0
}

// convertToTable writes the table of a log, and removes the log.
func (d *directory) convertToTable(source *file, log []byte) error {
	t := file{createdAt: source.createdAt, isTable: true}
	content, err := buildTable(log)
	if err == nil && len(content) > 0 {
		temp := d.path(t.name() + tempSuffix)
		err = d.create(temp, content)
		if err == nil {
			err = d.fs.Rename(temp, d.path(t.name()))
		}
	}
	if err != nil {
		return err
	}
	d.remove(source.name())
	t.size = int64(len(content))
	*source = t
	return nil
}

func (d *directory) create(name string, content []byte) error {
	w, err := d.fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = w.Write(content)
	return errors.Join(err, w.Close())
}

// write appends entries to the log, and reports whether it succeeded.
func (d *directory) write(entries []byte) bool {
	d.prune()
	if !d.hasFreeSpace() {
		return false
	}
	if d.log == nil && !d.openLog() {
		return false
	}
	last := &d.files[len(d.files)-1]
	b := appendBlock(nil, entries)
	// After an error, the next write overwrites the partial block.
	if _, err := d.log.WriteAt(b, last.size); err != nil {
		d.warnOnce(err)
		return false
	}
	d.isFailing = false
	last.size += int64(len(b))
	last.index(&d.unindexed, b)
	if last.size >= min(maxLogBytes, d.maxBytes/minFiles) {
		d.closeLog()
	}
	return true
}

// hasFreeSpace reports whether at least MinFreeBytes are free. That space is reserved for messages.
func (d *directory) hasFreeSpace() bool {
	if d.cfg.MinFreeBytes == 0 {
		return true
	}
	usage, err := d.fs.GetDiskUsage(d.dir)
	if err != nil || usage.AvailBytes >= uint64(d.cfg.MinFreeBytes) {
		return true
	}
	d.warnOnce(errors.New("the disk is nearly full: see min_free_bytes"))
	return false
}

// warnOnce logs that records cannot be written. It logs only once until a write succeeds.
func (d *directory) warnOnce(err error) {
	if !d.isFailing {
		d.cfg.Log.Warn("connections are not recorded", "dir", d.dir, "err", err)
	}
	d.isFailing = true
}

func (d *directory) openLog() bool {
	next := file{createdAt: d.cfg.Now().UnixMilli()}
	if len(d.files) > 0 {
		next.createdAt = max(next.createdAt, d.files[len(d.files)-1].createdAt+1)
	} else if d.openedAt != 0 && !d.isFailing {
		// The first log is created with a delay, but has every entry since the node started.
		next.createdAt = d.openedAt
	}
	d.openedAt = 0

	var err error
	if d.log, err = d.fs.OpenReadWrite(d.path(next.name()), vfs.WriteCategoryUnspecified); err != nil {
		d.log = nil
		d.warnOnce(err)
		return false
	}
	d.files, d.unindexed = append(d.files, next), segment{}
	return true
}

// closeLog closes the log and converts it into a table. If that fails, the log file is kept.
func (d *directory) closeLog() {
	last := &d.files[len(d.files)-1]
	log := make([]byte, last.size)
	_, err := d.log.ReadAt(log, 0)
	if err == io.EOF {
		err = nil
	}
	err = errors.Join(err, d.log.Close())
	d.log = nil
	if err == nil {
		err = d.convertToTable(last, log)
	}
	if err != nil {
		d.cfg.Log.Warn("records of connections are not sorted", "dir", d.dir, "err", err)
	}
}

// prune removes the oldest files while they are expired or the total size exceeds the limit.
// Files of other format versions are removed first, because no query can use them.
func (d *directory) prune() {
	total := int64(0)
	for i := range d.files {
		total += d.files[i].size
	}
	for i := range d.foreign {
		total += d.foreign[i].size
	}
	oldest := d.cfg.Now().Add(-d.cfg.Retention).UnixMilli()
	for len(d.foreign) > 0 && (d.foreign[0].modified.UnixMilli() < oldest || total > d.maxBytes) {
		total -= d.foreign[0].size
		d.remove(d.foreign[0].name)
		d.foreign = d.foreign[1:]
	}
	for len(d.files) > 1 && (d.files[1].createdAt < oldest || total > d.maxBytes) {
		total -= d.files[0].size
		d.remove(d.files[0].name())
		d.files = slices.Delete(d.files, 0, 1)
	}
}

// remove removes a file. If that fails, the file is found again at the next start.
func (d *directory) remove(name string) {
	if err := d.fs.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.cfg.Log.Warn("file not removed", "dir", d.dir, "name", name, "err", err)
	}
}

// discard removes a file that cannot be used.
func (d *directory) discard(target *file, cause error) {
	d.cfg.Log.Warn("records of connections are lost", "from", time.UnixMilli(target.createdAt).UTC(), "file", d.path(target.name()), "err", cause)
	d.remove(target.name())
}

// removeDamaged removes a file that a reader could not use.
func (d *directory) removeDamaged(target *file, cause error) {
	i := slices.IndexFunc(d.files, func(a file) bool { return a.name() == target.name() })
	if i < 0 {
		return
	}
	if i == len(d.files)-1 && d.log != nil {
		d.log.Close()
		d.log = nil
	}
	d.discard(&d.files[i], cause)
	d.files = slices.Delete(d.files, i, i+1)
}

func (d *directory) list() []file { return slices.Clone(d.files) }

func (d *directory) close() {
	if d.log != nil {
		d.log.Close()
	}
	if d.lock != nil {
		d.lock.Close()
	}
}
