package sse

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"

	"gopush/internal/message"
)

// This file implements the parameter bare=1. Turbo and htmx insert the data of every event without
// a name into the page as HTML. So only text that a backend has pushed is sent in such an event,
// and every other message keeps its JSON envelope in an event named "envelope".

// appendBareEvent appends the fields of the event for m, except for its ID.
func appendBareEvent(dst []byte, key string, m *message.Message) []byte {
	text, ok := backendText(m)
	if !ok {
		return appendData(append(dst, "event: envelope\n"...), key, m)
	}
	return appendTextData(dst, text)
}

// backendText returns the text of m, and reports whether m is text that a backend has pushed. The
// text of a JSON string is its value.
func backendText(m *message.Message) (text []byte, ok bool) {
	isFromClient := m.Meta != nil && m.Meta.Sender != nil
	// An entry of a stream is a fragment, such as a few words of an AI answer.
	isFragment := m.Meta != nil && m.Meta.Stream.Kind != message.NoStream
	isBinary := m.IsBinary() || bytes.IndexByte(m.Payload, 0) >= 0
	if isFromClient || isFragment || isBinary || m.Form != message.Opaque {
		return nil, false
	}

	trimmed := bytes.TrimLeft(m.Payload, " \t\r\n\ufeff") // JSON may begin with a byte-order mark.
	switch {
	case len(trimmed) == 0:
		return m.Payload, true
	case trimmed[0] == '{', trimmed[0] == '[':
		// This may be invalid JSON, for example with Python's NaN in it. Its strings are then
		// still not escaped for HTML.
		return nil, false
	case trimmed[0] == '"':
		var value string
		if json.Unmarshal(trimmed, &value) == nil {
			return []byte(value), true
		}
	}
	return m.Payload, !json.Valid(trimmed)
}

// lineBreaks has the characters at which some reader of an event stream ends a line. Browsers know
// only CR and LF, but the line readers of Python and Swift know more.
const lineBreaks = "\n\r\v\f\x1c\x1d\x1e\u0085\u2028\u2029"

// appendTextData appends one data field for each line of text, and ends the event. The text thus
// cannot begin another field or event. The client receives every line break as LF.
func appendTextData(dst, text []byte) []byte {
	for {
		dst = append(dst, "data: "...)
		end := bytes.IndexAny(text, lineBreaks)
		if end < 0 {
			return append(append(dst, text...), "\n\n"...)
		}
		dst = append(append(dst, text[:end]...), '\n')

		_, size := utf8.DecodeRune(text[end:])
		if bytes.HasPrefix(text[end:], []byte("\r\n")) {
			size = 2
		}
		text = text[end+size:]
	}
}
