package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
)

const (
	maxLineBytes  = 64 << 20  // the highest value of max_message_bytes
	maxBatchLines = 1000      // the most messages that one request may have
	inputBytes    = 256 << 10 // size of the read buffer, which roughly limits a batch
)

// appendedMark is a byte-order mark. Windows programs put one at the start of each file, so
// concatenated files have marks in the middle.
var appendedMark = []byte("\ufeff")

// line is one line of an input.
type line struct {
	number int // counted from 1
	text   []byte
}

// batch is a sequence of input lines.
type batch []line

// String returns the range of line numbers, such as "lines 3 to 7".
func (b batch) String() string {
	first, last := b[0].number, b[len(b)-1].number
	if last == first {
		return fmt.Sprintf("line %d", last)
	}
	return fmt.Sprintf("lines %d to %d", first, last)
}

// lineReader reads lines in batches. A batch has the lines that are available without waiting, so a
// file is read in large batches and typed input line by line.
type lineReader struct {
	in    *bufio.Reader
	read  int      // number of lines read so far
	bytes bool     // raw mode: keep byte-order marks, and never split lines at a lone CR
	rest  [][]byte // lines that are split off but not returned yet
}

func newLineReader(r io.Reader) *lineReader {
	return &lineReader{in: bufio.NewReaderSize(r, inputBytes)}
}

// next waits for a line, and returns it together with the following lines that are already
// available. After the last line, the error is io.EOF. The batch is valid even if there is an
// error, and may then be empty.
func (l *lineReader) next() (b batch, err error) {
	for {
		text, err := l.line()
		if err != nil {
			return b, err
		}
		if !l.bytes {
			text = bytes.TrimPrefix(text, appendedMark)
		}
		b = append(b, line{l.read, text})
		if len(b) == maxBatchLines || !l.ready() {
			return b, nil
		}
	}
}

// ready reports whether another complete line is buffered.
func (l *lineReader) ready() bool {
	if len(l.rest) > 0 {
		return true
	}
	waiting, err := l.in.Peek(l.in.Buffered())
	return err == nil && bytes.IndexByte(waiting, '\n') >= 0
}

// line returns the next line without its LF or CR LF. The last line needs no line end. If the input
// has no LF at all, CR ends a line, as in files from spreadsheets on a Mac. Otherwise a lone CR
// stays in its line, as in the output of progress bars.
func (l *lineReader) line() ([]byte, error) {
	if len(l.rest) > 0 {
		line := l.rest[0]
		l.rest = l.rest[1:]
		l.read++
		return line, nil
	}
	var line []byte
	for {
		part, err := l.in.ReadSlice('\n')
		line = append(line, part...)
		switch {
		case len(line) > maxLineBytes:
			return nil, fmt.Errorf("line %d is longer than %d bytes", l.read+1, maxLineBytes)
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err != nil && (err != io.EOF || len(line) == 0):
			return nil, err
		}
		l.read++
		line = bytes.TrimSuffix(line, []byte("\n"))
		line = bytes.TrimSuffix(line, []byte("\r"))
		if err == io.EOF && l.read == 1 && !l.bytes {
			all := bytes.Split(line, []byte("\r"))
			line, l.rest = all[0], all[1:]
		}
		return line, nil
	}
}
