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
// table holds the entries of a full log, sorted by name, in blocks of blockSize, so a lookup reads
// only a few blocks. The file name of both contains the time at which the log was started.
//
//	block: size (4 bytes) | checksum (4 bytes) | entries
const (
	blockHead = 8
	blockSize = 4 << 10

	logSuffix   = ".log"
	tableSuffix = ".table"
	halfSuffix  = ".half" // a table that is being written
	version     = "1"     // format version; each file name begins with it and a dash
)

// file is a log or a table.
type file struct {
	began int64 // in Unix ms; unique among the files
	table bool
	size  int64
}

func (f *file) name() string {
	suffix := logSuffix
	if f.table {
		suffix = tableSuffix
	}
	return version + "-" + strconv.FormatInt(f.began, 10) + suffix
}

// parseName parses a file name, and reports whether it names a log or table of this format version.
func parseName(name string) (f file, ok bool) {
	base, isOurs := strings.CutPrefix(name, version+"-")
	if base, f.table = strings.CutSuffix(base, tableSuffix); !f.table {
		base, ok = strings.CutSuffix(base, logSuffix)
		isOurs = isOurs && ok
	}
	var err error
	f.began, err = strconv.ParseInt(base, 10, 64)
	return f, isOurs && err == nil && f.began >= 0
}

// isOtherVersion reports whether a file name begins with another format version and a dash.
func isOtherVersion(name string) bool {
	prefix, _, found := strings.Cut(name, "-")
	_, err := strconv.ParseUint(prefix, 10, 32)
	return found && err == nil && prefix != version
}

// appendBlock appends a block with entries.
func appendBlock(dst, entries []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(entries)))
	dst = binary.BigEndian.AppendUint32(dst, crc32.Checksum(entries, castagnoli()))
	return append(dst, entries...)
}

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }

// block returns the entries of the block that b begins with, and the size of the whole block.
func block(b []byte) (entries []byte, size int, err error) {
	if len(b) < blockHead {
		return nil, 0, errDamaged
	}
	n := binary.BigEndian.Uint32(b)
	if uint64(n) > uint64(len(b)-blockHead) || n == 0 {
		return nil, 0, errDamaged
	}
	entries = b[blockHead : blockHead+int(n)]
	if crc32.Checksum(entries, castagnoli()) != binary.BigEndian.Uint32(b[4:]) {
		return nil, 0, errDamaged
	}
	return entries, blockHead + int(n), nil
}

// whole returns the length of the leading part of log that consists of intact blocks.
func whole(log []byte) (size int) {
	for {
		_, n, err := block(log[size:])
		if err != nil {
			return size
		}
		size += n
	}
}

// each calls do for each entry of a log, in order and without the size prefix.
func each(log []byte, do func(entry []byte)) error {
	for len(log) > 0 {
		entries, n, err := block(log)
		if err != nil {
			return err
		}
		log = log[n:]
		for len(entries) > 0 {
			var first []byte
			if first, entries, err = split(entries); err != nil {
				return err
			}
			do(first)
		}
	}
	return nil
}

// sorted converts the contents of a log into a table.
func sorted(log []byte) ([]byte, error) {
	var all [][]byte
	if err := each(log, func(e []byte) { all = append(all, e) }); err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b []byte) int { return cmp.Compare(nameIn(a), nameIn(b)) })
	table := make([]byte, 0, len(log)+len(log)/32+blockSize)
	var entries []byte
	end := func() {
		table = appendBlock(table, entries)
		table = append(table, make([]byte, -len(table)&(blockSize-1))...)
		entries = entries[:0]
	}
	for _, e := range all {
		if len(entries) > 0 && len(entries)+len(e)+binary.MaxVarintLen16 > blockSize-blockHead {
			end()
		}
		entries = append(binary.AppendUvarint(entries, uint64(len(e))), e...)
	}
	if len(entries) > 0 {
		end()
	}
	return table, nil
}

// find calls do for each entry of f whose name is in names, which must be sorted. Entries with the
// same name are passed in the order they were written. The argument of do is valid only during the
// call.
func (f *file) find(in vfs.FS, dir string, names []uint64, do func(entry []byte)) error {
	r, err := in.Open(in.PathJoin(dir, f.name()))
	if err != nil {
		return err
	}
	if f.table {
		t := table{r, f.size / blockSize, make([]byte, blockSize)}
		for _, name := range names {
			if err = t.find(name, do); err != nil {
				break
			}
		}
	} else {
		err = findInLog(r, f.size, names, do)
	}
	return errors.Join(err, r.Close())
}

func findInLog(r io.ReaderAt, size int64, names []uint64, do func(entry []byte)) error {
	log := make([]byte, size)
	if n, err := r.ReadAt(log, 0); n < len(log) {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return each(log, func(e []byte) {
		if _, wanted := slices.BinarySearch(names, nameIn(e)); wanted {
			do(e)
		}
	})
}

// table is an open table file.
type table struct {
	io.ReaderAt
	blocks int64
	buffer []byte
}

// read returns the entries of a block.
func (t *table) read(number int64) ([]byte, error) {
	if n, err := t.ReadAt(t.buffer, number*blockSize); n < blockSize {
		return nil, fmt.Errorf("%w: %w", errDamaged, err)
	}
	entries, _, err := block(t.buffer)
	return entries, err
}

// begin returns the block at which a search for name must start: the last block whose first entry
// has a smaller name, or block 0.
func (t *table) begin(name uint64) (number int64, err error) {
	low, high := int64(0), t.blocks
	for low+1 < high {
		middle := (low + high) / 2
		entries, err := t.read(middle)
		if err != nil {
			return 0, err
		}
		first, _, err := split(entries)
		if err != nil {
			return 0, err
		}
		if nameIn(first) < name {
			low = middle
		} else {
			high = middle
		}
	}
	return low, nil
}

func (t *table) find(name uint64, do func(entry []byte)) error {
	number, err := t.begin(name)
	if err != nil {
		return err
	}
	for ; number < t.blocks; number++ {
		entries, err := t.read(number)
		if err != nil {
			return err
		}
		for len(entries) > 0 {
			var e []byte
			if e, entries, err = split(entries); err != nil {
				return err
			}
			switch at := nameIn(e); {
			case at == name:
				do(e)
			case at > name:
				return nil
			}
		}
	}
	return nil
}

// readAll returns the contents of a file.
func readAll(in vfs.FS, name string) ([]byte, error) {
	r, err := in.Open(name)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	_, err = b.ReadFrom(r)
	return b.Bytes(), errors.Join(err, r.Close())
}
