package records

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// There are two kinds of files. A log holds entries in arrival order, in blocks of any size. A
// table holds the entries of a full log in blocks of blockSize. They are sorted by their name, the
// hash of the key, so a lookup reads only a few blocks. The file name of both kinds contains the
// time at which the log was started.
//
//	block: size (4 bytes) | checksum (4 bytes) | entries
const (
	blockHeaderSize = 8
	blockSize       = 4 << 10

	logSuffix     = ".log"
	tableSuffix   = ".table"
	tempSuffix    = ".half" // a table that is being written
	formatVersion = "1"     // format version; each file name begins with it and a dash
)

// file is a log or a table.
type file struct {
	createdAt int64 // when the log was started, in Unix milliseconds; unique among the files
	isTable   bool
	size      int64
	segments  []segment // the index of a log that this process has written
}

func (f *file) name() string {
	suffix := logSuffix
	if f.isTable {
		suffix = tableSuffix
	}
	return formatVersion + "-" + strconv.FormatInt(f.createdAt, 10) + suffix
}

// parseFileName parses a file name, and reports whether it names a log or table of this format
// version.
func parseFileName(name string) (f file, ok bool) {
	base, isValid := strings.CutPrefix(name, formatVersion+"-")
	base, f.isTable = strings.CutSuffix(base, tableSuffix)
	if !f.isTable {
		base, ok = strings.CutSuffix(base, logSuffix)
		isValid = isValid && ok
	}
	var err error
	f.createdAt, err = strconv.ParseInt(base, 10, 64)
	return f, isValid && err == nil && f.createdAt >= 0
}

// isOtherVersion reports whether a file name begins with another format version and a dash.
func isOtherVersion(name string) bool {
	prefix, _, found := strings.Cut(name, "-")
	_, err := strconv.ParseUint(prefix, 10, 32)
	return found && err == nil && prefix != formatVersion
}

// appendBlock appends a block with entries.
func appendBlock(dst, entries []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(entries)))
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(entries, castagnoli()))
	return append(dst, entries...)
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

// parseBlock returns the entries of the block that b begins with, and the size of the whole block.
func parseBlock(b []byte) (entries []byte, size int, err error) {
	if len(b) < blockHeaderSize {
		return nil, 0, errDamaged
	}
	n := binary.BigEndian.Uint32(b)
	if uint64(n) > uint64(len(b)-blockHeaderSize) || n == 0 {
		return nil, 0, errDamaged
	}
	entries = b[blockHeaderSize : blockHeaderSize+int(n)]
	if crc32.Checksum(entries, castagnoli()) != binary.BigEndian.Uint32(b[4:]) {
		return nil, 0, errDamaged
	}
	return entries, blockHeaderSize + int(n), nil
}

// intactLength returns the length of the leading part of log that consists of intact blocks.
func intactLength(log []byte) (size int) {
	for {
		_, n, err := parseBlock(log[size:])
		if err != nil {
			return size
		}
		size += n
	}
}

// forEachEntry calls the callback for each entry of a log, in order and without the size prefix.
func forEachEntry(log []byte, do func(entry []byte)) error {
	for len(log) > 0 {
		entries, n, err := parseBlock(log)
		if err != nil {
			return err
		}
		log = log[n:]
		for len(entries) > 0 {
			var first []byte
			if first, entries, err = splitEntry(entries); err != nil {
				return err
			}
			do(first)
		}
	}
	return nil
}

// buildTable converts the contents of a log into a table.
func buildTable(log []byte) ([]byte, error) {
	var all [][]byte
	if err := forEachEntry(log, func(e []byte) { all = append(all, e) }); err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b []byte) int { return cmp.Compare(entryName(a), entryName(b)) })
	table := make([]byte, 0, len(log)+len(log)/32+blockSize)
	var entries []byte
	endBlock := func() {
		table = appendBlock(table, entries)
		table = append(table, make([]byte, -len(table)&(blockSize-1))...)
		entries = entries[:0]
	}
	for _, e := range all {
		if len(entries) > 0 && len(entries)+len(e)+binary.MaxVarintLen16 > blockSize-blockHeaderSize {
			endBlock()
		}
		entries = append(binary.AppendUvarint(entries, uint64(len(e))), e...)
	}
	if len(entries) > 0 {
		endBlock()
	}
	return table, nil
}

// find calls the callback for each entry of f that is stored under one of the given names (see
// nameOf), which must be sorted, and that the filter selects. Entries with the same name are passed
// in the order they were written. The callback's argument is valid only during the call.
func (f *file) find(disk vfs.FS, dir string, names []uint64, wanted *filter, found func(entry []byte)) error {
	do := func(entry []byte) {
		if wanted.selects(entry) {
			found(entry)
		}
	}
	r, err := disk.Open(disk.PathJoin(dir, f.name()))
	if err != nil {
		return err
	}
	if f.isTable {
		t := tableReader{r, f.size / blockSize, make([]byte, blockSize)}
		for _, name := range names {
			if err = t.find(name, do); err != nil {
				break
			}
		}
	} else {
		err = f.findInLog(r, names, wanted, do)
	}
	return errors.Join(err, r.Close())
}

// findInLog reads the parts of a log that the index does not rule out.
func (f *file) findInLog(r io.ReaderAt, names []uint64, wanted *filter, do func(entry []byte)) error {
	var blocks []byte
	read := func(start, end int64) error {
		blocks = slices.Grow(blocks[:0], int(end-start))[:end-start]
		if n, err := r.ReadAt(blocks, start); n < len(blocks) {
			return fmt.Errorf("%w: %w", errDamaged, err)
		}
		return forEachEntry(blocks, func(e []byte) {
			if _, isNamed := slices.BinarySearch(names, entryName(e)); isNamed {
				do(e)
			}
		})
	}

	start, hashes := int64(0), wanted.hashes(names)
	for _, s := range f.segments {
		if hashes != nil && !s.hasAny(hashes) {
			wanted.hasSkippedEnds = wanted.hasSkippedEnds || s.hasEnds
		} else if err := read(start, s.end); err != nil {
			return err
		}
		start = s.end
	}
	return read(start, f.size)
}

// tableReader is an open table file.
type tableReader struct {
	io.ReaderAt
	blocks int64
	buffer []byte
}

// readBlock returns the entries of a block.
func (t *tableReader) readBlock(number int64) ([]byte, error) {
	if n, err := t.ReadAt(t.buffer, number*blockSize); n < blockSize {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	entries, _, err := parseBlock(t.buffer)
	return entries, err
}

// firstBlock returns the block at which a search for name must start: the last block whose first
// entry has a smaller name, or block 0.
func (t *tableReader) firstBlock(name uint64) (number int64, err error) {
	low, high := int64(0), t.blocks
	for low+1 < high {
		middle := (low + high) / 2
		entries, err := t.readBlock(middle)
		if err != nil {
			return 0, err
		}
		first, _, err := splitEntry(entries)
		if err != nil {
			return 0, err
		}
		if entryName(first) < name {
			low = middle
		} else {
			high = middle
		}
	}
	return low, nil
}

func (t *tableReader) find(name uint64, do func(entry []byte)) error {
	number, err := t.firstBlock(name)
	if err != nil {
		return err
	}
	for ; number < t.blocks; number++ {
		entries, err := t.readBlock(number)
		if err != nil {
			return err
		}
		for len(entries) > 0 {
			var e []byte
			if e, entries, err = splitEntry(entries); err != nil {
				return err
			}
			switch at := entryName(e); {
			case at == name:
				do(e)
			case at > name:
				return nil
			}
		}
	}
	return nil
}

// readFile returns the contents of a file.
func readFile(disk vfs.FS, name string) ([]byte, error) {
	r, err := disk.Open(name)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	_, err = b.ReadFrom(r)
	return b.Bytes(), errors.Join(err, r.Close())
}
