package message

import "bytes"

// EscapeLineBreaks replaces U+0085, U+2028 and U+2029 in the JSON text dst[from:] by their \u
// escapes, and returns the extended slice. JSON allows these characters in strings, but the line
// readers of Swift, Python and others end a line there. Call it on everything that is sent as one
// line. It does not allocate or copy if the text has none of the characters.
func EscapeLineBreaks(dst []byte, from int) []byte {
	for _, c := range [...]struct{ raw, escaped string }{
		{"\u0085", `\u0085`}, {"\u2028", `\u2028`}, {"\u2029", `\u2029`},
	} {
		if i := bytes.Index(dst[from:], []byte(c.raw)); i >= 0 {
			at := from + i
			dst = append(dst[:at], bytes.ReplaceAll(dst[at:], []byte(c.raw), []byte(c.escaped))...)
		}
	}
	return dst
}
