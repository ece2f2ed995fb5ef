package pebble

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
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
//	journal-N.log is full ─> write the end mark ─> flush all memtables ─> reuse the file
//
// The last write to those memtables is an entry that says that journals up to N are no longer
// needed. Once that entry is in a table, these journals are never replayed, even if their files
// reappear after a crash.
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

// listJournals returns the numbers of the journals in dir, in ascending order.
func (f *fence) listJournals(dir string) (numbers []uint64, err error) {
	names, err := f.List(dir)
	for _, name := range names {
		var n uint64
		if _, err := fmt.Sscanf(name, "journal-%d.log", &n); err == nil && name == journalName(n) {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// openJournal replays the existing journals into db and starts a new journal.
func openJournal(disk *fence, dir string, limit int64, db *pebbledb.DB) (*journal, error) {
	numbers, err := disk.listJournals(dir)
	if err != nil {
		return nil, err
	}
	needed, err := firstNeededJournal(db)
	if err != nil {
		return nil, err
	}
	j := &journal{disk: disk, dir: dir, limit: limit, number: needed}
	for i, n := range numbers {
		if n < needed {
			continue
		}
		end, err := j.replay(n, db)
		// Only the last journal may lack its end mark, unless a test has turned syncing off.
		if err == nil && !end && i < len(numbers)-1 && promise.Durability.IsKept() {
			err = errCorrupt
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", journalName(n), err)
		}
		j.number = n + 1
	}
	if err := j.retire(db, numbers); err != nil {
		return nil, err
	}
	return j, j.create()
}

// firstNeededJournal returns the number of the first journal that must be replayed.
func firstNeededJournal(db *pebbledb.DB) (uint64, error) {
	value, err := get(db, journalKey())
	if value == nil || err != nil {
		return 1, err
	}
	var n int64
	_, err = readVarints(value, &n)
	return uint64(n), err
}

// setFirstNeeded records in db that a replay must start at journal j.number. The entry takes effect
// when it is flushed to a table, together with all earlier writes.
func (j *journal) setFirstNeeded(db *pebbledb.DB) error {
	return db.Set(journalKey(), binary.AppendVarint(nil, int64(j.number)), pebbledb.NoSync)
}

// retire flushes db and removes the journals with the given numbers, which are below j.number.
func (j *journal) retire(db *pebbledb.DB, numbers []uint64) error {
	if len(numbers) == 0 {
		return nil
	}
	if err := errors.Join(j.setFirstNeeded(db), db.Flush(), j.disk.failure()); err != nil {
		return err
	}
	for _, n := range numbers {
		if err := j.disk.Remove(j.path(n)); err != nil {
			return err
		}
	}
	return nil
}

func (j *journal) path(number uint64) string { return j.disk.PathJoin(j.dir, journalName(number)) }

// replay applies the records of a journal to db, and reports whether it found the end mark.
func (j *journal) replay(number uint64, db *pebbledb.DB) (end bool, err error) {
	file, err := j.disk.Open(j.path(number), vfs.SequentialReadsOption)
	if err != nil {
		return false, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return false, err
	}
	in, left := bufio.NewReaderSize(file, 1<<20), info.Size()
	for {
		record, ok, err := readRecord(in, left, number)
		if err != nil || !ok || len(record) == 0 {
			return ok, err
		}
		if err := applyJournalRecord(record, db); err != nil {
			return false, err
		}
		left -= recordHeaderSize + int64(len(record))
	}
}

// applyJournalRecord applies the batches of a journal record to db.
func applyJournalRecord(record []byte, db *pebbledb.DB) error {
	for len(record) > 0 {
		if len(record) < batchHeaderSize {
			return errCorrupt
		}
		size := binary.LittleEndian.Uint32(record)
		record = record[batchHeaderSize:]
		if uint64(size) > uint64(len(record)) {
			return errCorrupt
		}
		batch := db.NewBatch()
		err := errCorrupt
		if isValidBatch(record[:size]) {
			err = batch.SetRepr(record[:size:size])
		}
		if err == nil {
			err = batch.Commit(pebbledb.NoSync)
		}
		if err := errors.Join(err, batch.Close()); err != nil {
			return err
		}
		record = record[size:]
	}
	return nil
}

// isValidBatch reports whether b is a well-formed batch: it has the declared number of entries, and
// each entry is complete, has a name, and is of a kind that this package writes. Pebble does not
// check this, and panics or hangs on a malformed batch.
func isValidBatch(b []byte) bool {
	// A batch header holds a sequence number and a count. A length takes at most 5 bytes.
	const header, longest = 8 + 4, 5
	if len(b) < header {
		return false
	}
	entries := binary.LittleEndian.Uint32(b[8:])
	for b = b[header:]; len(b) > 0 && entries > 0; entries-- {
		parts := 0
		switch pebbledb.InternalKeyKind(b[0]) {
		case pebbledb.InternalKeyKindSet, pebbledb.InternalKeyKindRangeDelete:
			parts = 2
		case pebbledb.InternalKeyKindDelete:
			parts = 1
		default:
			return false
		}
		b = b[1:]
		for part := range parts {
			length, size := binary.Uvarint(b)
			if size <= 0 || size > longest || length > uint64(len(b)-size) || part == 0 && length == 0 {
				return false
			}
			b = b[size+int(length):]
		}
	}
	return len(b) == 0 && entries == 0
}

// readRecord reads the next record of a journal, and reports whether the record is valid. The
// argument "left" is the number of unread bytes in the file. An empty record marks the end of the
// journal.
func readRecord(in io.Reader, left int64, number uint64) (record []byte, ok bool, err error) {
	var header [recordHeaderSize]byte
	if left < recordHeaderSize {
		return nil, false, nil
	}
	if _, err := io.ReadFull(in, header[:]); err != nil {
		return nil, false, err
	}
	size, sum := binary.LittleEndian.Uint32(header[:]), binary.LittleEndian.Uint32(header[4:])
	if int64(size) > left-recordHeaderSize {
		return nil, false, nil
	}
	record = make([]byte, size)
	if _, err := io.ReadFull(in, record); err != nil {
		return nil, false, err
	}
	return record, sum == checksum(number, record), nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(number uint64, record []byte) uint32 {
	seed := binary.LittleEndian.AppendUint64(nil, number)
	// The checksum is inverted so that zeros are not a valid record.
	return ^crc32.Update(crc32.Checksum(seed, castagnoli), castagnoli, record)
}

// create starts a new journal. If possible, it reuses the file of a journal that is no longer
// needed.
func (j *journal) create() (err error) {
	free := j.takeFlushed()
	if len(free) > 0 {
		j.file, err = j.disk.ReuseForWrite(j.path(free[0]), j.path(j.number), vfs.WriteCategoryUnspecified)
		free = free[1:]
	} else {
		j.file, err = j.disk.Create(j.path(j.number), vfs.WriteCategoryUnspecified)
	}
	for _, n := range free {
		err = errors.Join(err, j.disk.Remove(j.path(n)))
	}
	if err != nil {
		return err
	}
	j.size = 0
	j.disk.setJournal(j.file)
	dir, err := j.disk.OpenDir(j.dir)
	if err != nil {
		j.disk.fail(err)
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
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
func (j *journal) removeFlushed() (err error) {
	for _, n := range j.takeFlushed() {
		err = errors.Join(err, j.disk.Remove(j.path(n)))
	}
	return err
}

// write appends one record with the given batches, or the end mark if there are no batches. The
// caller must check j.disk.failure to learn whether the write failed.
func (j *journal) write(durable bool, batches ...[]byte) {
	b := append(j.buf[:0], make([]byte, recordHeaderSize)...)
	for _, batch := range batches {
		b = binary.LittleEndian.AppendUint32(b, uint32(len(batch)))
		b = append(b, batch...)
	}
	binary.LittleEndian.PutUint32(b, uint32(len(b)-recordHeaderSize))
	binary.LittleEndian.PutUint32(b[4:], checksum(j.number, b[recordHeaderSize:]))
	_, _ = j.file.Write(b)
	j.size += int64(len(b))
	if durable && promise.Durability.IsKept() {
		_ = j.file.SyncData()
	}
	j.buf = b
	if cap(b) > maxSpareRecordBytes {
		j.buf = nil
	}
}

// needsRotation reports whether a new journal should be started. That is the case if the current
// journal is full or, if force is true, not empty.
func (j *journal) needsRotation(force bool) bool { return j.size >= j.limit || force && j.size > 0 }

// rotate ends the current journal and starts the next one. All writes in the journal must already
// be in db or in the given hotRecords.
func (j *journal) rotate(db *pebbledb.DB, hot *hotRecords, force bool) error {
	j.write(true)
	if err := hot.writeBack(db); err != nil {
		return err
	}
	full := sealedJournal{number: j.number}
	j.number++
	if err := j.setFirstNeeded(db); err != nil {
		return err
	}
	var err error
	if full.flushed, err = db.AsyncFlush(); err != nil {
		return err
	}
	j.sealed = append(j.sealed, full)
	// The old journal needs no further sync, because writing its end mark has synced it.
	j.disk.setJournal(nil)
	if err := j.file.Close(); err != nil {
		return err
	}
	// The journal was ended early to free disk space. Do not reuse an old file, so that the next
	// journal starts small.
	if force {
		if err := j.removeFlushed(); err != nil {
			return err
		}
	}
	return j.create()
}

// close closes the current journal. Unless the instance has failed, it flushes db and removes all
// journals.
func (j *journal) close(db *pebbledb.DB, hot *hotRecords) error {
	j.disk.syncJournal()
	j.disk.setJournal(nil)
	err := j.file.Close()
	if err != nil || j.disk.failure() != nil {
		return err
	}
	if err := hot.writeBack(db); err != nil {
		return err
	}
	var numbers []uint64
	for _, s := range j.sealed {
		numbers = append(numbers, s.number)
	}
	numbers = append(numbers, j.number)
	j.number++
	return j.retire(db, numbers)
}
