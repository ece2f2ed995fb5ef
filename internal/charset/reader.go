package charset

import (
	"encoding/binary"
	"io"
	"strings"
	"unicode/utf16"
)

// inputBytes is the number of bytes of UTF-16 that are read at a time.
const inputBytes = 32 << 10

// reader decodes a stream of text. See NewReader.
type reader struct {
	in    io.Reader
	order binary.ByteOrder // byte order of UTF-16 input; if nil, the input is passed through
	begun bool             // whether the encoding has been detected
	raw   []byte           // input that is not decoded yet: an incomplete mark or character
	text  []byte           // decoded text that Read has not returned yet
	held  bool             // whether an endOfFile byte is held back because it may be the last
	err   error            // error returned by in
}

// NewReader returns a reader that decodes in as Decode does, and returns text as soon as it
// arrives. The caller must check the output for invalid UTF-8: invalid bytes in UTF-8 input are
// passed through, and an incomplete UTF-16 character becomes one invalid byte.
func NewReader(in io.Reader) io.Reader { return &reader{in: in} }

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	for len(r.text) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		if !r.begun || r.order != nil || r.held {
			r.fill()
			continue
		}
		n, err := r.in.Read(p)
		if r.held = endsFile(p[:n]); !r.held {
			return n, err
		}
		if r.err = err; n > 1 {
			return n - 1, nil
		}
	}
	n := copy(p, r.text)
	r.text = r.text[n:]
	return n, nil
}

// fill reads from r.in once and decodes all complete characters.
func (r *reader) fill() {
	b := make([]byte, len(r.raw)+inputBytes)
	copy(b, r.raw)
	n, err := r.in.Read(b[len(r.raw):])
	b = b[:len(r.raw)+n]
	r.raw, r.err = nil, err
	if !r.begun && err == nil && mayBeMark(b) {
		r.raw = b
		return
	}
	if !r.begun {
		b, r.order = begin(b)
		r.begun = true
	}
	if r.order == nil {
		r.hold(b)
		return
	}
	whole := len(b)
	if err == nil {
		whole = wholeUTF16(b, r.order)
	}
	r.raw = b[whole:]
	r.hold(appendUTF16(nil, b[:whole], r.order))
}

// hold sets text as the next output of Read. It holds back a final endOfFile byte until more input
// follows.
func (r *reader) hold(text []byte) {
	if r.held && len(text) > 0 {
		text = append([]byte{endOfFile}, text...)
		r.held = false
	}
	if endsFile(text) {
		text = text[:len(text)-1]
		r.held = true
	}
	r.text = text
}

// mayBeMark reports whether more input is needed to detect the encoding, because b ends within a
// byte-order mark or within the two ASCII characters that identify unmarked UTF-16. It returns
// false for a single LF, so that an empty line typed by a user is not delayed.
func mayBeMark(b []byte) bool {
	switch len(b) {
	case 1:
		if b[0] != '\n' && (b[0] == 0 || isLetter(b[0])) {
			return true
		}
	case 2, 3:
		if (b[0] == 0) != (b[1] == 0) {
			return true
		}
	}
	for _, mark := range []string{markUTF8, markUTF16LE, markUTF16BE} {
		if len(b) < len(mark) && strings.HasPrefix(mark, string(b)) {
			return true
		}
	}
	return false
}

// wholeUTF16 returns the length of the longest prefix of b that consists of complete characters.
func wholeUTF16(b []byte, order binary.ByteOrder) int {
	n := len(b) &^ 1
	if n >= 2 && utf16.IsSurrogate(rune(order.Uint16(b[n-2:]))) && order.Uint16(b[n-2:]) < 0xdc00 {
		n -= 2
	}
	return n
}
