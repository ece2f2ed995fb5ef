package charset

import (
	"encoding/binary"
	"io"
	"strings"
	"unicode/utf16"
)

// readSize is the number of bytes of UTF-16 that are read at a time.
const readSize = 32 << 10

// reader decodes a stream of text. See NewReader.
type reader struct {
	in              io.Reader
	order           binary.ByteOrder // byte order of UTF-16 input; if nil, the input is passed through
	isDetected      bool             // whether the encoding has been detected
	raw             []byte           // input that is not decoded yet: an incomplete mark or character
	text            []byte           // decoded text that Read has not returned yet
	hasPendingCtrlZ bool             // whether a ctrlZ byte is held back because it may be the last
	err             error            // error returned by in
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
		if !r.isDetected || r.order != nil || r.hasPendingCtrlZ {
			r.fill()
			continue
		}
		n, err := r.in.Read(p)
		r.hasPendingCtrlZ = endsWithCtrlZ(p[:n])
		if !r.hasPendingCtrlZ {
			return n, err
		}
		r.err = err
		if n > 1 {
			return n - 1, nil
		}
	}
	n := copy(p, r.text)
	r.text = r.text[n:]
	return n, nil
}

// fill reads from r.in once and decodes all complete characters.
func (r *reader) fill() {
	b := make([]byte, len(r.raw)+readSize)
	copy(b, r.raw)
	n, err := r.in.Read(b[len(r.raw):])
	b = b[:len(r.raw)+n]
	r.raw, r.err = nil, err
	if !r.isDetected && err == nil && needsMoreInput(b) {
		r.raw = b
		return
	}
	if !r.isDetected {
		b, r.order = detectEncoding(b)
		r.isDetected = true
	}
	if r.order == nil {
		r.setOutput(b)
		return
	}
	complete := len(b)
	if err == nil {
		complete = completeUTF16Length(b, r.order)
	}
	r.raw = b[complete:]
	r.setOutput(appendUTF16(nil, b[:complete], r.order))
}

// setOutput sets text as the next output of Read. It holds back a final ctrlZ byte until more input
// follows.
func (r *reader) setOutput(text []byte) {
	if r.hasPendingCtrlZ && len(text) > 0 {
		text = append([]byte{ctrlZ}, text...)
		r.hasPendingCtrlZ = false
	}
	if endsWithCtrlZ(text) {
		text = text[:len(text)-1]
		r.hasPendingCtrlZ = true
	}
	r.text = text
}

// needsMoreInput reports whether more input is needed to detect the encoding, because b ends within
// a byte-order mark or within the two ASCII characters that identify unmarked UTF-16. It returns
// false for a single LF, so that an empty line typed by a user is not delayed.
func needsMoreInput(b []byte) bool {
	switch len(b) {
	case 1:
		if b[0] != '\n' && (b[0] == 0 || isASCIIText(b[0])) {
			return true
		}
	case 2, 3:
		if (b[0] == 0) != (b[1] == 0) {
			return true
		}
	}
	for _, bom := range []string{bomUTF8, bomUTF16LE, bomUTF16BE} {
		if len(b) < len(bom) && strings.HasPrefix(bom, string(b)) {
			return true
		}
	}
	return false
}

// completeUTF16Length returns the length of the longest prefix of b that consists of complete
// characters.
func completeUTF16Length(b []byte, order binary.ByteOrder) int {
	n := len(b) &^ 1
	if n >= 2 && utf16.IsSurrogate(rune(order.Uint16(b[n-2:]))) && order.Uint16(b[n-2:]) < 0xdc00 {
		n -= 2
	}
	return n
}
