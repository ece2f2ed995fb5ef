package message

import (
	"encoding/base64"
	"unicode/utf8"
)

// IsBinary reports whether the payload of m is opaque and not UTF-8, so that no JSON string can
// hold it.
func (m *Message) IsBinary() bool { return m.Form == Opaque && !m.Text && !utf8.Valid(m.Payload) }

// AppendBase64 appends the exact payload as a further field of a JSON object if m is binary, and
// otherwise nothing:
//
//	,"base64":"CJYB//4="
func (m *Message) AppendBase64(dst []byte) []byte {
	if !m.IsBinary() {
		return dst
	}
	dst = base64.StdEncoding.AppendEncode(append(dst, `,"base64":"`...), m.Payload)
	return append(dst, '"')
}
