package pebble

import (
	"bufio"
	"encoding/binary"
	"io"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// This file reads the bytes of a journal, none of which it trusts. Lengths and the checksum have
// four bytes each, and are little-endian.
//
//	journal: RECORD…
//	record:  LENGTH CHECKSUM (LENGTH BATCH)…
//	batch:   SEQUENCE COUNT ENTRY…    as pebble encodes it
//	entry:   KIND NAME [VALUE]        NAME and VALUE begin with their length as a varint

// eachRecord calls visit for the valid records of a journal. It skips the first invalid record, and
// ends at the second. The argument followsInvalid is true for all records after the skipped one.
func (f journalFiles) eachRecord(number uint64, visit func(record []byte, followsInvalid bool) error) error {
	file, err := f.disk.Open(f.disk.PathJoin(f.dir, journalName(number)), vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}

	const maxBufferBytes = 1 << 20
	buffered := bufio.NewReaderSize(file, int(min(info.Size(), maxBufferBytes)))
	in := recordReader{file: buffered, left: info.Size(), number: number}
	followsInvalid := false
	for {
		record, status, err := in.next()
		if err != nil {
			return err
		}
		switch status {
		case validRecord:
			if err := visit(record, followsInvalid); err != nil {
				return err
			}
		case invalidRecord:
			if followsInvalid {
				return nil
			}
			followsInvalid = true
		case noRecord:
			return nil
		}
	}
}

// A recordReader reads the records of one journal.
type recordReader struct {
	file   io.Reader
	left   int64  // the unread bytes of the file
	number uint64 // of the journal; it is a part of each checksum
}

// A recordStatus says what a recordReader has found.
type recordStatus int

const (
	noRecord      recordStatus = iota // the end of the file, or a header without a usable length
	invalidRecord                     // a record with a wrong checksum; a valid one may follow
	validRecord
)

// next reads the next record, and returns its content if it is valid.
func (r *recordReader) next() ([]byte, recordStatus, error) {
	if r.left < recordHeaderSize {
		return nil, noRecord, nil
	}
	var header [recordHeaderSize]byte
	if _, err := io.ReadFull(r.file, header[:]); err != nil {
		return nil, noRecord, err
	}
	r.left -= recordHeaderSize
	size := int64(binary.LittleEndian.Uint32(header[:]))
	sum := binary.LittleEndian.Uint32(header[4:])

	if size > r.left {
		return nil, noRecord, nil
	}
	record := make([]byte, size)
	if _, err := io.ReadFull(r.file, record); err != nil {
		return nil, noRecord, err
	}
	r.left -= size

	switch {
	case sum == checksum(r.number, record):
		return record, validRecord, nil
	case size == 0: // A journal is filled with zeros ahead of the writes, so its records end here.
		return nil, noRecord, nil
	}
	return nil, invalidRecord, nil
}

// splitRecord passes the batches of a journal record to apply.
func splitRecord(record []byte, apply func(batch []byte) error) error {
	for len(record) > 0 {
		if len(record) < batchHeaderSize {
			return errCorrupt
		}
		size := binary.LittleEndian.Uint32(record)
		record = record[batchHeaderSize:]
		if uint64(size) > uint64(len(record)) || !isValidBatch(record[:size]) {
			return errCorrupt
		}
		if err := apply(record[:size:size]); err != nil {
			return err
		}
		record = record[size:]
	}
	return nil
}

// storesMessage reports whether a journal record adds a message.
func storesMessage(record []byte) (found bool) {
	_ = splitRecord(record, func(batch []byte) error {
		found = found || hasMessageEntry(batch)
		return nil
	})
	return found
}

// hasMessageEntry reports whether a valid batch adds a message.
func hasMessageEntry(batch []byte) bool {
	entries := batchrepr.Read(batch)
	for len(entries) > 0 {
		kind, name, _, _, _ := entries.Next() // Next removes the entry from entries.
		if kind == pebbledb.InternalKeyKindSet && name[0] == messagePrefix {
			return true
		}
	}
	return false
}

// isValidBatch reports whether b is a well-formed batch with the declared number of entries. Pebble
// does not check this, and panics or hangs on a malformed batch.
func isValidBatch(b []byte) bool {
	const sequenceBytes, countBytes = 8, 4
	if len(b) < sequenceBytes+countBytes {
		return false
	}
	count := binary.LittleEndian.Uint32(b[sequenceBytes:])
	entries := b[sequenceBytes+countBytes:]
	for range count {
		rest, ok := skipBatchEntry(entries)
		if !ok {
			return false
		}
		entries = rest
	}
	return len(entries) == 0
}

// skipBatchEntry returns the bytes after the first entry of b. It reports whether that entry is
// complete, has a name, and is of a kind that this package writes.
func skipBatchEntry(b []byte) (rest []byte, ok bool) {
	if len(b) == 0 {
		return nil, false
	}
	name, rest, ok := cutBatchField(b[1:])
	if !ok || len(name) == 0 {
		return nil, false
	}

	switch pebbledb.InternalKeyKind(b[0]) {
	case pebbledb.InternalKeyKindDelete:
		return rest, true
	case pebbledb.InternalKeyKindSet, pebbledb.InternalKeyKindRangeDelete:
		_, rest, ok = cutBatchField(rest) // the value
		return rest, ok
	}
	return nil, false
}

// cutBatchField returns the name or value at the start of b, and reports whether it is complete.
func cutBatchField(b []byte) (field, rest []byte, ok bool) {
	const maxLengthBytes = 5 // of a varint with 32 bits
	length, lengthBytes := binary.Uvarint(b)
	if lengthBytes <= 0 || lengthBytes > maxLengthBytes {
		return nil, nil, false
	}
	b = b[lengthBytes:]
	if length > uint64(len(b)) {
		return nil, nil, false
	}
	return b[:length], b[length:], true
}
