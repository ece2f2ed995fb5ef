// Package charset converts text that people typed or saved to UTF-8, or reports why it cannot.
//
//	file, body, input ─> byte-order mark or named charset ─┬─> UTF-8 without a mark
//	                                                       └─> *Error: what is wrong, and where
//
// The package does not guess. Text without a byte-order mark or a named charset must be UTF-8. The
// only exception is UTF-16 that begins with two ASCII characters: it has a NUL byte next to each of
// them, which does not occur in UTF-8 text. The caller must decide whether its input is text at
// all, or binary data that must not be changed.
package charset

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
)

// Byte-order marks: U+FEFF as the first character of a text.
const (
	markUTF8    = "\xef\xbb\xbf"
	markUTF16LE = "\xff\xfe"
	markUTF16BE = "\xfe\xff"
	markUTF32LE = "\xff\xfe\x00\x00"
	markUTF32BE = "\x00\x00\xfe\xff"
)

// endOfFile is Ctrl-Z, with which some programs for DOS and Windows still end a text.
const endOfFile = 0x1a

// ErrUnknown is wrapped by the error that From returns for an unknown charset.
var ErrUnknown = errors.New("unknown charset")

// Error describes why and where decoding failed. Line and Column start at 1, and Column counts
// characters.
type Error struct {
	Line, Column int
	Problem      string // for example "not UTF-8"
}

func (e *Error) Error() string {
	return fmt.Sprintf("line %d, column %d: %s; save the text as UTF-8", e.Line, e.Column, e.Problem)
}

// IsPlain reports whether b is valid UTF-8 with no byte-order mark, no NUL and no final Ctrl-Z.
// Decode returns such text unchanged. IsPlain does not allocate.
func IsPlain(b []byte) bool {
	return utf8.Valid(b) && !bytes.HasPrefix(b, []byte(markUTF8)) && bytes.IndexByte(b, 0) < 0 && !endsFile(b)
}

func endsFile(b []byte) bool { return len(b) > 0 && b[len(b)-1] == endOfFile }

// Decode converts b from UTF-8 or UTF-16 to UTF-8, and removes a byte-order mark and a final
// Ctrl-Z. The result may share memory with b. Any error is an *Error.
func Decode(b []byte) ([]byte, error) {
	if hasPrefix(b, markUTF32LE) || hasPrefix(b, markUTF32BE) {
		return nil, &Error{1, 1, "UTF-32 is not supported"}
	}
	text, order := begin(b)
	if order != nil {
		return decodeUTF16(text, order)
	}
	return check(text, "not UTF-8")
}

// begin returns b without its byte-order mark. order is the byte order if b is UTF-16, and nil
// otherwise.
func begin(b []byte) (text []byte, order binary.ByteOrder) {
	switch {
	case hasPrefix(b, markUTF16LE):
		return b[len(markUTF16LE):], binary.LittleEndian
	case hasPrefix(b, markUTF16BE):
		return b[len(markUTF16BE):], binary.BigEndian
	case len(b) < 4:
	case isLetter(b[0]) && b[0] != '\n' && b[1] == 0 && isLetter(b[2]) && b[3] == 0:
		return b, binary.LittleEndian
	case b[0] == 0 && isLetter(b[1]) && b[2] == 0 && isLetter(b[3]):
		return b, binary.BigEndian
	}
	return bytes.TrimPrefix(b, []byte(markUTF8)), nil
}

// Lines normalizes the lines of text. If text contains no LF, Lines replaces each CR with LF,
// because spreadsheets on a Mac end lines with CR only. It also removes byte-order marks after an
// LF, which appear when files are concatenated.
func Lines(text []byte) []byte {
	if bytes.IndexByte(text, '\n') < 0 {
		text = bytes.ReplaceAll(text, []byte{'\r'}, []byte{'\n'})
	}
	return bytes.ReplaceAll(text, []byte("\n"+markUTF8), []byte{'\n'})
}

// isLetter reports whether b is an ASCII character that text can begin with: a printable character,
// a tab or a line end.
func isLetter(b byte) bool { return b >= ' ' && b <= '~' || b == '\t' || b == '\r' || b == '\n' }

// Check returns an error if text is not valid UTF-8 or looks like UTF-16.
func Check(text []byte) error {
	_, err := check(text, "not UTF-8")
	return err
}

func hasPrefix(b []byte, mark string) bool { return bytes.HasPrefix(b, []byte(mark)) }

// From is like Decode, but for text in the named charset. It accepts every name that browsers know.
// A byte-order mark takes precedence over the name. The error wraps ErrUnknown or is an *Error.
func From(name string, b []byte) ([]byte, error) {
	name = strings.ToLower(strings.TrimSpace(name))
	found, err := htmlindex.Get(name)
	if err != nil || found == encoding.Replacement {
		return nil, fmt.Errorf("%w %q", ErrUnknown, name)
	}
	canonical, err := htmlindex.Name(found)
	if err != nil {
		return nil, fmt.Errorf("%w %q", ErrUnknown, name)
	}
	switch {
	case isMarked(b), canonical == "utf-8":
		return Decode(b)
	case canonical == "utf-16le":
		return decodeUTF16(b, binary.LittleEndian)
	case canonical == "utf-16be":
		return decodeUTF16(b, binary.BigEndian)
	case canonical == "windows-1252" && utf8.Valid(b):
		// The text is ASCII, or the sender named its library's default charset but sent UTF-8. Real
		// Latin-1 text is never valid UTF-8, because it would have to contain sequences such as
		// "Ã¼".
		return Decode(b)
	}
	text, err := found.NewDecoder().Bytes(b)
	if err != nil {
		return nil, &Error{1, 1, "not " + name}
	}
	if at := bytes.Index(text, []byte("\uFFFD")); at >= 0 {
		return nil, errorAt(text[:at], "not "+name)
	}
	return check(text, "not "+name)
}

func isMarked(b []byte) bool {
	return hasPrefix(b, markUTF8) || hasPrefix(b, markUTF16LE) || hasPrefix(b, markUTF16BE)
}

// check returns text without leading byte-order marks and without a final Ctrl-Z. It fails with
// problem if text is not UTF-8, and also fails if about a quarter or more of the bytes are NUL.
func check(text []byte, problem string) ([]byte, error) {
	// There are several marks if a program has added one to text that already had one.
	for hasPrefix(text, markUTF8) {
		text = text[len(markUTF8):]
	}
	if !utf8.Valid(text) {
		return nil, errorAt(text[:validPrefix(text)], problem)
	}
	// ASCII text in UTF-16 without a mark is valid UTF-8, with a NUL next to each character.
	if nuls := bytes.Count(text, []byte{0}); nuls > 0 && nuls >= len(text)/4 {
		return nil, errorAt(text[:bytes.IndexByte(text, 0)], "NUL characters, as UTF-16 without a byte-order mark has")
	}
	if endsFile(text) {
		text = text[:len(text)-1]
	}
	return text, nil
}

// validPrefix returns the length of the longest prefix of b that is valid UTF-8.
func validPrefix(b []byte) (n int) {
	for n < len(b) {
		r, size := utf8.DecodeRune(b[n:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		n += size
	}
	return n
}

// errorAt returns an error for the position that follows the text before.
func errorAt(before []byte, problem string) *Error {
	line, column := Place(before)
	return &Error{line, column, problem}
}

// Place returns the line and column of the character that follows the text before. Both start at 1.
func Place(before []byte) (line, column int) {
	last := before[bytes.LastIndexByte(before, '\n')+1:]
	return 1 + bytes.Count(before, []byte{'\n'}), 1 + utf8.RuneCount(last)
}
