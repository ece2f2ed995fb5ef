package pebble

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
)

// A backup is a stream of blocks behind backupMagic, whose number is that of this layout:
//
//	begin     what the backup is of: see backupHead
//	data …    the entries, one after the other, cut anywhere: length and bytes of the name, then of the value, as keys.go has them
//	end       how many entries there are
//	failed    instead of all that is missing: why there is no more, for people
//
// A block is its kind, how much of the backup is done when it ends (in percent, about), the length and the checksum of its contents, and a checksum of these with
// the number of the block; four bytes each but for the first two, little-endian. So what is damaged, missing, or in another place shows,
// and a damaged length is not taken for the end of a file that was cut off. Nothing is compressed: a pipe does that, on another processor.
const backupMagic = "gopush backup 1\n"

const (
	blockBegin  = 'b'
	blockData   = 'd'
	blockEnd    = 'e'
	blockFailed = 'f'

	blockHeader = 1 + 1 + 4 + 4 + 4
	maxBlock    = 256 << 10 // of contents
)

// backupHead is what a backup begins with.
type backupHead struct {
	format int64 // of the store
	taken  int64 // mid of when
	limit  int64 // no mid was given above it until then
}

func (h *backupHead) encode() []byte {
	b := binary.AppendVarint(nil, h.format)
	b = binary.AppendVarint(b, h.taken)
	return binary.AppendVarint(b, h.limit)
}

// errCut means that a backup is incomplete.
var errCut = errors.New("the backup was cut off")

// blockWriter writes blocks.
type blockWriter struct {
	out     io.Writer
	number  uint64 // of the next block
	percent byte
	buf     []byte
}

// write writes a block of contents, which are at most maxBlock.
func (w *blockWriter) write(kind byte, contents []byte) error {
	b := append(w.buf[:0], kind, w.percent)
	b = binary.LittleEndian.AppendUint32(b, uint32(len(contents)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(contents, castagnoli))
	b = binary.LittleEndian.AppendUint32(b, checksum(w.number, b))
	w.buf = append(b, contents...)
	w.number++
	_, err := w.out.Write(w.buf)
	return err
}

// blockReader reads blocks, and knows whether a backup is whole.
type blockReader struct {
	in      io.Reader
	at      int64  // bytes that were read
	number  uint64 // of the next block
	percent byte
	buf     []byte // the last block, with its header
}

// begin reads up to the first block, which it returns.
func (r *blockReader) begin() (head backupHead, err error) {
	magic := make([]byte, len(backupMagic))
	n, err := io.ReadFull(r.in, magic)
	switch r.at = int64(n); {
	case n == 0 && err == io.EOF:
		return head, errors.New("the backup is empty")
	case string(magic[:n]) != backupMagic[:n]:
		return head, explainStart(r.withSample(magic[:n]))
	case err != nil:
		return head, r.failed(err)
	}
	kind, contents, err := r.next()
	if err != nil {
		return head, err
	}
	if kind != blockBegin {
		return head, r.damaged()
	}
	if _, err := readVarints(contents, &head.format, &head.taken, &head.limit); err != nil {
		return head, r.damaged()
	}
	return head, nil
}

// next returns the next block. The contents are valid until the following call. After the one of kind blockEnd there is none. The error says
// why the backup cannot be used.
func (r *blockReader) next() (kind byte, contents []byte, err error) {
	if cap(r.buf) == 0 {
		r.buf = make([]byte, blockHeader+maxBlock)
	}
	header := r.buf[:blockHeader]
	if _, err := r.fill(header); err != nil {
		return 0, nil, err
	}
	if !isHeader(r.number, header) {
		return 0, nil, r.explainBlock(header, r.damaged())
	}
	length, sum := binary.LittleEndian.Uint32(header[2:]), binary.LittleEndian.Uint32(header[6:])
	r.buf = r.buf[:blockHeader+length]
	contents = r.buf[blockHeader:]
	if n, err := r.fill(contents); errors.Is(err, errCut) {
		return 0, nil, r.explainBlock(r.buf[:blockHeader+n], err)
	} else if err != nil {
		return 0, nil, err
	}
	if crc32.Checksum(contents, castagnoli) != sum {
		return 0, nil, r.explainBlock(r.buf, r.damaged())
	}
	r.number++
	r.percent = min(header[1], 100)
	switch kind = header[0]; kind {
	case blockBegin, blockData:
		return kind, contents, nil
	case blockEnd:
		return kind, contents, r.end()
	case blockFailed:
		return 0, nil, fmt.Errorf("the node could not finish the backup: %s", contents)
	}
	return 0, nil, r.damaged()
}

// isHeader reports whether b begins with an intact header of the block with the given number.
func isHeader(number uint64, b []byte) bool {
	return len(b) >= blockHeader && binary.LittleEndian.Uint32(b[2:]) <= maxBlock && binary.LittleEndian.Uint32(b[10:]) == checksum(number, b[:10])
}

// end checks that nothing follows.
func (r *blockReader) end() error {
	var more [1]byte
	switch _, err := io.ReadFull(r.in, more[:]); err {
	case io.EOF:
		return nil
	case nil:
		return explainRest(r.withSample(more[:]))
	default:
		return r.failed(err)
	}
}

func (r *blockReader) fill(b []byte) (int, error) {
	n, err := io.ReadFull(r.in, b)
	r.at += int64(n)
	if err != nil {
		return n, r.failed(err)
	}
	return n, nil
}

func (r *blockReader) damaged() error {
	return fmt.Errorf("the backup is damaged before byte %d", r.at)
}

func (*blockReader) cut(at int64) error {
	return fmt.Errorf("%w: it ends after %d bytes, before its last block", errCut, at)
}

// failed returns the error to report when a read fails with err before the end of the backup. The
// end of the input means that the backup was cut off.
func (r *blockReader) failed(err error) error {
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return r.cut(r.at)
	}
	return fmt.Errorf("read the backup: %w", err)
}

// entryWriter writes entries into data blocks.
type entryWriter struct {
	blocks  blockWriter
	page    []byte // that is not written yet
	entries int64
}

// add puts an entry on the page.
func (w *entryWriter) add(name, value []byte) {
	w.page = binary.AppendUvarint(w.page, uint64(len(name)))
	w.page = append(w.page, name...)
	w.page = binary.AppendUvarint(w.page, uint64(len(value)))
	w.page = append(w.page, value...)
	w.entries++
}

// flush writes the page.
func (w *entryWriter) flush() error {
	rest := w.page
	for len(rest) > 0 {
		n := min(len(rest), maxBlock)
		if err := w.blocks.write(blockData, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	if w.page = w.page[:0]; cap(w.page) > 4*maxBlock { // one large message
		w.page = nil
	}
	return nil
}

// end writes the last block.
func (w *entryWriter) end() error {
	w.blocks.percent = 100
	return w.blocks.write(blockEnd, binary.AppendVarint(nil, w.entries))
}

// entryReader reads entries.
type entryReader struct {
	blocks  *blockReader
	in      *bufio.Reader // of itself
	left    []byte        // of the last data block
	ended   bool
	entries int64 // that were read
	want    int64 // that there are, by the last block
}

func newEntryReader(blocks *blockReader) *entryReader {
	r := &entryReader{blocks: blocks}
	r.in = bufio.NewReader(r)
	return r
}

// Read implements io.Reader: it returns what data blocks have, and io.EOF behind the last one of a backup that is whole.
func (r *entryReader) Read(p []byte) (int, error) {
	for len(r.left) == 0 {
		if r.ended {
			return 0, io.EOF
		}
		kind, contents, err := r.blocks.next()
		switch {
		case err != nil:
			return 0, err
		case kind == blockData:
			r.left = contents
		case kind != blockEnd:
			return 0, r.blocks.damaged()
		default:
			r.ended = true
			if _, err := readVarints(contents, &r.want); err != nil {
				return 0, r.blocks.damaged()
			}
		}
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	return n, nil
}

// next appends the next entry to name and value. The error is io.EOF after the last one.
func (r *entryReader) next(name, value []byte) (_, _ []byte, err error) {
	switch _, err := r.in.Peek(1); {
	case err == io.EOF && r.entries == r.want:
		return name, value, io.EOF
	case err == io.EOF:
		return name, value, r.blocks.damaged()
	case err != nil:
		return name, value, err
	}
	if name, err = r.appendPart(name); err == nil {
		value, err = r.appendPart(value)
	}
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = r.blocks.damaged()
	}
	r.entries++
	return name, value, err
}

// appendPart appends bytes behind their length. It takes memory only for what is there.
func (r *entryReader) appendPart(b []byte) ([]byte, error) {
	length, err := binary.ReadUvarint(r.in)
	if err != nil {
		return b, err
	}
	if length > math.MaxInt32 {
		return b, r.blocks.damaged()
	}
	for length > 0 {
		part := int(min(length, maxBlock))
		from := len(b)
		b = append(b, make([]byte, part)...)
		if _, err := io.ReadFull(r.in, b[from:]); err != nil {
			return b, err
		}
		length -= uint64(part)
	}
	return b, nil
}
