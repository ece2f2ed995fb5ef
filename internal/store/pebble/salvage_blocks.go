package pebble

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math/bits"

	pebbledb "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/sstable/valblk"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// table reads the intact entries of one of pebble's tables. Pebble's own iterators end at the first
// damage, although each block of about 4 KiB has its own checksum. A table has this layout:
//
//	data block, data block, … │ index, filter, deleted ranges, properties │ footer
type table struct {
	name   string
	file   vfs.File
	schema *colblk.KeySchema
	ranges []deletedRange
	blocks []block.Handle // the blocks after the current one
	iter   colblk.DataBlockIter

	// The current entry is valid until the next call of advance.
	key       pebbledb.InternalKey
	value     []byte
	isInBlock bool
	hasEnded  bool
}

// openTable opens a table at its first intact entry. Damage is not an error.
func openTable(ctx context.Context, cfg *Config, name string) (_ *table, err error) {
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	opts := new(pebbledb.Options)
	opts.EnsureDefaults()
	t := &table{name: name, schema: opts.KeySchemas[opts.KeySchema]}
	t.iter.InitOnce(t.schema, opts.Comparer, new(valblk.Reader))

	path := cfg.FS.PathJoin(cfg.Dir, name)
	if err := t.readIndex(ctx, cfg.FS, path, opts.MakeReaderOptions()); err != nil && !isDamage(err) {
		return nil, err
	}
	if t.file, err = cfg.FS.Open(path); err != nil {
		return nil, err
	}
	if t.blocks == nil {
		t.blocks, err = findBlocks(t.file)
	}
	if err == nil {
		err = t.advance()
	}
	if err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

// readIndex sets t.blocks and t.ranges. If only one of them is damaged, it still sets the other.
func (t *table) readIndex(ctx context.Context, disk vfs.FS, path string, opts sstable.ReaderOptions) error {
	file, err := disk.Open(path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(file)
	if err != nil {
		return errors.Join(err, file.Close())
	}
	reader, err := sstable.NewReader(ctx, readable, opts)
	if err != nil {
		return errors.Join(err, file.Close())
	}
	defer reader.Close()

	if err := t.readRanges(ctx, reader); err != nil && !isDamage(err) {
		return err
	}
	layout, err := reader.Layout()
	if err != nil {
		return err
	}
	for _, data := range layout.Data {
		t.blocks = append(t.blocks, data.Handle)
	}
	return nil
}

func (t *table) readRanges(ctx context.Context, reader *sstable.Reader) error {
	iter, err := reader.NewRawRangeDelIter(ctx, sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if iter == nil || err != nil {
		return err
	}
	defer iter.Close()

	span, err := iter.First()
	for ; span != nil; span, err = iter.Next() {
		t.ranges = append(t.ranges, deletedRange{bytes.Clone(span.Start), bytes.Clone(span.End), span.LargestSeqNum()})
	}
	return err
}

// findBlocks returns the blocks of a table that has lost its index, up to the first damaged block.
// A block ends where the next four bytes are its checksum.
func findBlocks(file io.Reader) (blocks []block.Handle, err error) {
	var next block.Handle
	var crc uint32
	for in := bufio.NewReader(file); ; {
		trailer, err := in.Peek(block.TrailerLen) // the kind of compression, and the checksum
		if errors.Is(err, io.EOF) {
			return blocks, nil
		}
		if err != nil {
			return nil, err
		}

		crc = crc32.Update(crc, castagnoli, trailer[:1])
		masked := bits.RotateLeft32(crc, -15) + 0xa282ead8 // as in LevelDB's format
		if masked != binary.LittleEndian.Uint32(trailer[1:]) {
			next.Length++
			_, _ = in.Discard(1)
			continue
		}

		blocks = append(blocks, next)
		next = block.Handle{Offset: next.Offset + next.Length + block.TrailerLen}
		crc = 0
		_, _ = in.Discard(block.TrailerLen)
	}
}

// advance moves to the next intact entry, or sets t.hasEnded.
func (t *table) advance() error {
	for t.isInBlock || len(t.blocks) > 0 {
		move := t.iter.Next
		if !t.isInBlock {
			err := t.enterNextBlock()
			if isDamage(err) {
				continue
			}
			if err != nil {
				return err
			}
			move = t.iter.First
		}

		entry := move()
		t.isInBlock = entry != nil
		// Pebble keeps only outdated values outside of the data blocks.
		if entry != nil && entry.V.IsInPlaceValue() {
			t.key, t.value = entry.K, entry.V.InPlaceValue()
			return nil
		}
	}
	t.hasEnded = true
	return nil
}

// enterNextBlock removes the first of t.blocks, and prepares t.iter to read it.
func (t *table) enterNextBlock() error {
	handle := t.blocks[0]
	t.blocks = t.blocks[1:]
	data, err := readBlock(t.file, handle)
	if err != nil {
		return err
	}

	// findBlocks also returns other kinds of blocks, which have other columns or none.
	const headerStart, headerEnd, valueColumns = 4, 11, 5
	if len(data) < headerEnd {
		return errCorrupt
	}
	header := colblk.DecodeHeader(data[headerStart:])
	if header.Version != colblk.Version1 || int(header.Columns) != len(t.schema.ColumnTypes)+valueColumns {
		return errCorrupt
	}

	decoder := new(colblk.DataBlockDecoder)
	decoder.Init(t.schema, data)
	return t.iter.Init(decoder, sstable.NoTransforms)
}

// readBlock verifies the checksum of a block, and returns its uncompressed bytes.
func readBlock(file io.ReaderAt, handle block.Handle) ([]byte, error) {
	raw := make([]byte, handle.Length+block.TrailerLen)
	if _, err := file.ReadAt(raw, int64(handle.Offset)); err != nil {
		return nil, err
	}
	if err := block.ValidateChecksum(block.ChecksumTypeCRC32c, raw, handle); err != nil {
		return nil, err
	}

	contents := raw[:handle.Length]
	switch compression := block.CompressionIndicator(raw[handle.Length]); compression {
	case block.NoCompressionIndicator:
		return contents, nil
	case block.SnappyCompressionIndicator:
		size, err := block.DecompressedLen(compression, contents)
		if err != nil {
			return nil, errCorrupt
		}
		data := make([]byte, size)
		return data, block.DecompressInto(compression, contents, data)
	}
	return nil, errCorrupt // The store uses no other compression.
}

// close releases the table. It ignores errors, because the file was only read.
func (t *table) close() { _ = t.file.Close() }
