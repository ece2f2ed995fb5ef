package pebble

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"gopush/internal/base/promise"
)

// journal is the write-ahead log that makes commits durable. It replaces pebble's own log, which
// involves two more goroutines and their threads in each commit. The goroutine that commits writes
// and syncs the journal itself. Open replays the journals into pebble. Replaying a write that is
// already in a table is harmless, provided that all later writes are replayed too.
//
//	commit ─> append a record to journal-N.log and sync ─> memtable
//	journal-N.log is full ─> end mark ─> create N+1 ─> flush all memtables ─> reuse the file
//
// The last write to those memtables is an entry that says that journals up to N are no longer
// needed. Once that entry is in a table, these journals are never replayed, even if their files
// reappear after a crash.
//
// A store always has a journal, which is empty after a clean stop. That is how Open notices a
// missing one; see journalEntry.
//
// A journal record consists of its length and its checksum (four bytes each, little-endian),
// followed by the batches of one commit, each preceded by its length. The checksum includes N, so
// old records in a reused file are invalid.
type journal struct {
	disk  *fence
	dir   string
	limit int64 // size in bytes at which a journal is full

	number uint64
	file   vfs.File
	size   int64
	sealed []sealedJournal // ended journals whose files still exist, oldest first
	buf    []byte          // buffer of the last record, kept for reuse

	hasDeferred bool // an op with isDeferred was written since the last sync
}

// sealedJournal is a journal that has ended.
type sealedJournal struct {
	number  uint64
	flushed <-chan struct{} // closed when all its writes are in tables
}

const (
	recordHeaderSize    = 8
	batchHeaderSize     = 4
	maxSpareRecordBytes = 1 << 20 // a larger record buffer is not kept for reuse
)

func journalName(number uint64) string { return fmt.Sprintf("journal-%08d.log", number) }

// openJournal replays the given journals into db, and opens a journal for new commits.
func openJournal(disk *fence, found journalFiles, limit int64, db *pebbledb.DB) (*journal, error) {
	if err := found.replay(func(batch []byte) error { return applyBatch(batch, db) }); err != nil {
		return nil, err
	}

	j := &journal{disk: disk, dir: found.dir, limit: limit, number: found.entry.first}
	if err := j.start(found, db); err != nil {
		if j.file != nil {
			disk.setJournal(nil)
			err = errors.Join(err, j.file.Close())
		}
		return nil, err
	}
	return j, nil
}

// start opens the journal for new commits, and removes all others, which have been replayed.
func (j *journal) start(found journalFiles, db *pebbledb.DB) (err error) {
	old := found.numbers
	switch needed := found.needed(); {
	case len(needed) == 0:
		err = j.create()
	case found.isEmpty(slices.Max(needed)):
		// Create would remove the file first, and a crash could then leave the store without it.
		j.number, old = slices.Max(needed), old[:len(old)-1]
		err = j.use(j.disk.OpenReadWrite(j.path(j.number), vfs.WriteCategoryUnspecified))
	default:
		j.number = slices.Max(needed) + 1
		return j.resumeAfterCrash(db, old)
	}
	if err != nil {
		return err
	}

	if entry := (journalEntry{first: j.number, existing: j.number}); entry != found.entry {
		if err := j.flush(db, entry); err != nil {
			return err
		}
	}
	return j.remove(old)
}

// resumeAfterCrash replaces the given journals, which have been replayed, with a new one. The last
// of them may lack its end mark, which would count as damage if another journal followed. So the
// flush comes first, and cannot promise the new journal. The last old journal stands in for it.
func (j *journal) resumeAfterCrash(db *pebbledb.DB, old []uint64) error {
	if err := j.flush(db, journalEntry{first: j.number, existing: j.number - 1}); err != nil {
		return err
	}
	if err := j.create(); err != nil {
		return err
	}
	return j.remove(old)
}

// applyBatch applies a batch of a journal to db.
func applyBatch(repr []byte, db *pebbledb.DB) error {
	batch := db.NewBatch()
	err := batch.SetRepr(repr)
	if err == nil {
		err = batch.Commit(pebbledb.NoSync)
	}
	return errors.Join(err, batch.Close())
}

// flush writes entry and all earlier writes to tables.
func (j *journal) flush(db *pebbledb.DB, entry journalEntry) error {
	return errors.Join(entry.write(db), db.Flush(), j.disk.failure())
}

// remove deletes the files of the journals with the given numbers.
func (j *journal) remove(numbers []uint64) (err error) {
	for _, n := range numbers {
		err = errors.Join(err, j.disk.Remove(j.path(n)))
	}
	return err
}

func (j *journal) path(number uint64) string { return j.disk.PathJoin(j.dir, journalName(number)) }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(number uint64, record []byte) uint32 {
	seed := binary.LittleEndian.AppendUint64(nil, number)
	// The checksum is inverted so that zeros are not a valid record.
	return ^crc32.Update(crc32.Checksum(seed, castagnoli), castagnoli, record)
}

// create starts a new journal. If possible, it reuses the file of a journal that is no longer
// needed.
func (j *journal) create() error {
	free := j.takeFlushed()
	if len(free) == 0 {
		return j.use(j.disk.Create(j.path(j.number), vfs.WriteCategoryUnspecified))
	}
	file, err := j.disk.ReuseForWrite(j.path(free[0]), j.path(j.number), vfs.WriteCategoryUnspecified)
	return j.use(file, errors.Join(err, j.remove(free[1:])))
}

// use makes file the current journal, and syncs its directory. err is the result of opening the
// file.
func (j *journal) use(file vfs.File, err error) error {
	if err != nil {
		return err
	}
	j.file, j.size = withZeroFill(file), 0
	j.disk.setJournal(j.file)
	if err := syncDir(j.disk, j.dir); err != nil {
		j.disk.fail(err)
		return err
	}
	return nil
}

// takeFlushed removes the flushed journals from j.sealed and returns their numbers.
func (j *journal) takeFlushed() (numbers []uint64) {
	for len(j.sealed) > 0 {
		select {
		case <-j.sealed[0].flushed:
			numbers = append(numbers, j.sealed[0].number)
			j.sealed = j.sealed[1:]
		default:
			return numbers
		}
	}
	return numbers
}

// removeFlushed deletes the files of all flushed journals, instead of keeping one for reuse.
func (j *journal) removeFlushed() error { return j.remove(j.takeFlushed()) }

// write appends one record with the given batches, or the end mark if there are no batches. The
// caller must check j.disk.failure to learn whether the write failed.
func (j *journal) write(durable bool, batches ...[]byte) {
	b := encodeRecord(j.buf, j.number, batches)
	_, _ = j.file.Write(b)
	j.size += int64(len(b))
	if durable {
		j.sync()
	}
	j.buf = b
	if cap(b) > maxSpareRecordBytes {
		j.buf = nil
	}
}

// sync makes all records durable. The caller must check j.disk.failure.
func (j *journal) sync() {
	j.hasDeferred = false
	if promise.Durability.IsKept() {
		_ = j.file.SyncData()
	}
}

// encodeRecord returns a record of the journal with the given number. It reuses the memory of buf.
func encodeRecord(buf []byte, number uint64, batches [][]byte) []byte {
	b := append(buf[:0], make([]byte, recordHeaderSize)...)
	for _, batch := range batches {
		b = binary.LittleEndian.AppendUint32(b, uint32(len(batch)))
		b = append(b, batch...)
	}
	binary.LittleEndian.PutUint32(b, uint32(len(b)-recordHeaderSize))
	binary.LittleEndian.PutUint32(b[4:], checksum(number, b[recordHeaderSize:]))
	return b
}

// needsRotation reports whether a new journal should be started. That is the case if the current
// journal is full or, if force is true, not empty.
func (j *journal) needsRotation(force bool) bool { return j.size >= j.limit || force && j.size > 0 }

// rotate ends the current journal and starts the next one. All writes in the journal must already
// be in db or in the given hotRecords.
func (j *journal) rotate(db *pebbledb.DB, hot *hotRecords, force bool) error {
	if err := hot.writeBack(db); err != nil {
		return err
	}
	// The journal was ended early to free disk space. Do not reuse an old file, so that the next
	// journal starts small.
	if force {
		if err := j.removeFlushed(); err != nil {
			return err
		}
	}
	full := sealedJournal{number: j.number}
	if err := j.advance(); err != nil {
		return err
	}

	if err := (journalEntry{first: j.number, existing: j.number}).write(db); err != nil {
		return err
	}
	var err error
	if full.flushed, err = db.AsyncFlush(); err != nil {
		return err
	}
	j.sealed = append(j.sealed, full)
	return nil
}

// advance writes the end mark, and creates the next journal. It then writes a second end mark,
// which says that the next journal exists. That mark needs no sync, because its loss only disables
// a check.
func (j *journal) advance() error {
	j.write(true)
	ended, mark := j.file, encodeRecord(nil, j.number, nil)
	j.number++
	if err := j.create(); err != nil {
		if j.file != ended {
			_ = ended.Close() // The journal has failed anyway.
		}
		return err
	}
	_, _ = ended.Write(mark)
	return ended.Close()
}

// close closes the current journal. Unless the instance has failed, it flushes db and replaces all
// journals with an empty one.
func (j *journal) close(db *pebbledb.DB, hot *hotRecords) (err error) {
	defer func() {
		j.disk.setJournal(nil)
		err = errors.Join(err, j.file.Close())
	}()
	if j.disk.failure() != nil {
		return nil
	}

	old := []uint64{j.number}
	for _, s := range j.sealed {
		old = append(old, s.number)
	}
	j.sealed = nil // A reused file would not be empty.
	if err := errors.Join(hot.writeBack(db), j.advance()); err != nil {
		return err
	}
	if err := j.flush(db, journalEntry{first: j.number, existing: j.number}); err != nil {
		return err
	}
	return j.remove(old)
}
