package pebble

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/message"
)

// restoring is a file in a folder whose restore has not ended: no node opens it.
const restoring = "RESTORING"

// restoreMargin is how far the mids of the lost node may have been ahead of the clock here.
const restoreMargin = 10 * time.Second

// Restored is what a restored store has.
type Restored struct {
	Taken   time.Time // when the backup was
	Entries int64     // messages, and what is known of keys
}

// Restore makes a store of what Backup wrote, in cfg.Dir, which must be empty or missing, and is so again after an error. progress is called now and then with the
// percentage that is done.
//
// What was stored after the backup is lost, and clients may have some of it. So each key seems to have had one more message at the moment of the
// restore, which is gone: a client that resumes after an older ID gets a gap notice, once, and new messages have higher IDs than all that clients have.
func Restore(cfg Config, from io.Reader, progress func(percent int)) (done Restored, err error) {
	cfg.setDefaults()
	blocks := &blockReader{in: from}
	head, err := blocks.begin()
	if err != nil {
		return done, err
	}
	if head.format < oldestFormat || head.format > formatVersion {
		return done, fmt.Errorf("the backup is of a store in format %d, this gopush knows formats %d to %d: restore it with the version that wrote it", head.format, oldestFormat, formatVersion)
	}
	horizon, err := head.horizon(cfg.Now())
	if err != nil {
		return done, err
	}
	dir, err := claimDir(&cfg)
	if err != nil {
		return done, err
	}
	defer func() { err = dir.leave(err) }()
	r := &restore{horizon: horizon, blocks: blocks, progress: progress}
	err = r.fill(&cfg, head.format, dir.lock)
	return Restored{message.MidTime(head.taken), r.entries}, err
}

// horizon returns a mid above all that clients may hold when the backup is restored at now. Since the backup, the limit of mids moved with the clock.
func (h *backupHead) horizon(now time.Time) (int64, error) {
	margin := int64(restoreMargin / message.MidTick)
	at := message.MidAt(now)
	if at < h.taken-margin {
		return 0, fmt.Errorf("the clock of this machine says %s, and the backup was made at %s: set the clock, or clients miss messages",
			now.UTC().Format(time.DateTime), message.MidTime(h.taken).UTC().Format(time.DateTime))
	}
	at = max(at, h.taken) // clocks of machines differ a little
	highest := max(at+margin, h.limit+at-h.taken)
	return (highest + message.MidStep - 1) &^ (message.MidStep - 1), nil
}

// restore fills a store.
type restore struct {
	horizon  int64
	blocks   *blockReader
	progress func(percent int)
	entries  int64
}

// fill makes the store. It has its format when all the rest is on the disk.
func (r *restore) fill(cfg *Config, format int64, lock *pebbledb.Lock) error {
	in := &instance{fence: newFence(cfg.FS, 0)}
	opts := in.options(cfg)
	opts.Lock = lock
	opts.Cache = pebbledb.NewCache(cfg.CacheBytes + 2*int64(cfg.MemTableBytes)) // as openInstance has it
	defer opts.Cache.Unref()
	db, err := pebbledb.Open(cfg.Dir, opts)
	if err == nil {
		in.db = db
		in.backlog = newBacklog(db, cfg.MemTableBytes, in.fail)
		err = r.copyTo(in)
	}
	if err == nil {
		err = db.Set(limitKey(""), binary.AppendVarint(nil, r.horizon), pebbledb.NoSync)
	}
	if err == nil {
		err = errors.Join(db.Flush(), in.cause())
	}
	if err == nil {
		err = in.setFormat(formatValue(format, r.horizon))
	}
	err = errors.Join(err, in.shut())
	if cause := in.cause(); cause != nil {
		err = cause // what went wrong first
	}
	return err
}

func formatValue(version, created int64) []byte {
	return binary.AppendVarint(binary.AppendVarint(nil, version), created)
}

// copyTo copies all entries.
func (r *restore) copyTo(in *instance) error {
	entries := newEntryReader(r.blocks)
	for end := false; !end; {
		batch := in.db.NewBatch()
		var err error
		if end, err = r.fillBatch(batch, entries); err == nil {
			err = in.db.Apply(batch, pebbledb.NoSync)
		}
		if err := errors.Join(err, batch.Close(), in.cause()); err != nil {
			return err
		}
		r.progress(int(r.blocks.percent))
	}
	return nil
}

// fillBatch puts the next entries into batch, and reports whether they were the last.
func (r *restore) fillBatch(batch *pebbledb.Batch, entries *entryReader) (end bool, err error) {
	var name, value []byte
	for batch.Len() < batchBytes {
		name, value, err = entries.next(name[:0], value[:0])
		if err == io.EOF {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		if value, err = r.adapt(name, value); err != nil {
			return false, err
		}
		if err := batch.Set(name, value, nil); err != nil {
			return false, err
		}
		r.entries++
	}
	return false, nil
}

// adapt returns the value that an entry has in the restored store.
func (r *restore) adapt(name, value []byte) ([]byte, error) {
	if !isEntry(name) {
		return nil, errCorrupt
	}
	if name[0] != recordPrefix {
		return value, nil
	}
	var of record
	if err := of.decode(value); err != nil {
		return nil, err
	}
	of.lose(r.horizon)
	return of.encode(value[:0]), nil
}

// isEntry reports whether name can be one of the store. Readers rely on its length.
func isEntry(name []byte) bool {
	if len(name) == 0 {
		return false
	}
	_, rest, _ := bytes.Cut(name, []byte{0})
	switch name[0] {
	case messagePrefix:
		return len(rest) == midLen
	case pendingPrefix:
		return len(rest) > midLen
	case tokenPrefix:
		return len(rest) == sha256.Size
	case consumerPrefix, groupPrefix, idemPrefix, limitPrefix, recordPrefix:
		return true
	}
	return false
}

// lose has r say that messages up to mid were stored, and are gone.
func (r *record) lose(mid int64) {
	if 0 < r.last && r.last < r.since { // callers choose the IDs, and may go on with low ones
		r.since = mid
		return
	}
	r.last = max(r.last, mid)
}

// claimedDir is a folder for a new store.
type claimedDir struct {
	cfg  *Config
	lock *pebbledb.Lock
	made bool // it was missing
}

// ignored are names in a folder that is empty: of pebble's lock, and of what a new file system has.
var ignored = []string{"LOCK", "lost+found"}

// claimDir locks cfg.Dir, which must be empty.
func claimDir(cfg *Config) (*claimedDir, error) {
	_, err := cfg.FS.Stat(cfg.Dir)
	d := &claimedDir{cfg: cfg, made: err != nil}
	if err := makeDir(cfg.FS, cfg.Dir); err != nil {
		return nil, err
	}
	names, err := cfg.FS.List(cfg.Dir)
	if err != nil {
		return nil, err
	}
	isEmpty := !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(ignored, name) })
	if !isEmpty && !slices.Contains(names, "LOCK") {
		return nil, errNotEmpty(cfg.Dir)
	}
	if err := checkLinks(cfg.Dir); err != nil {
		return nil, err
	}
	if d.lock, err = pebbledb.LockDirectory(cfg.Dir, cfg.FS); err != nil {
		return nil, fmt.Errorf("%s is in use, or not writable: %w; stop the node that uses it, or name a new folder", cfg.Dir, err)
	}
	if !isEmpty {
		return nil, errors.Join(errNotEmpty(cfg.Dir), d.lock.Close())
	}
	if disk, ours := cfg.FS.(private); ours {
		_ = disk.restrict(cfg.Dir) // Open warns if it cannot be done
	}
	mark, err := cfg.FS.Create(cfg.FS.PathJoin(cfg.Dir, restoring), vfs.WriteCategoryUnspecified)
	if err == nil {
		err = mark.Close()
	}
	if err != nil {
		return nil, d.leave(err)
	}
	return d, nil
}

func errNotEmpty(dir string) error {
	return fmt.Errorf("%s is not empty: name a new folder, or move the old data away", dir)
}

// leave unlocks the folder, and lets nodes open it. After an error, it removes what the restore has made.
func (d *claimedDir) leave(err error) error {
	if err == nil {
		err = errors.Join(d.cfg.FS.Remove(d.cfg.FS.PathJoin(d.cfg.Dir, restoring)), syncDir(d.cfg.FS, d.cfg.Dir))
	}
	if err == nil {
		return d.lock.Close()
	}
	err = errors.Join(err, d.lock.Close())
	names, _ := d.cfg.FS.List(d.cfg.Dir)
	for _, name := range names {
		if name != "lost+found" {
			_ = d.cfg.FS.RemoveAll(d.cfg.FS.PathJoin(d.cfg.Dir, name)) // what stays is refused, and says why
		}
	}
	if d.made {
		_ = d.cfg.FS.Remove(d.cfg.Dir)
	}
	return err
}
