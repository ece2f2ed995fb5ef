package message

import (
	"bytes"
	"encoding/json"
)

// AppendEncoded appends v as one line of JSON, without a final newline. Unlike json.Marshal, it does
// not escape HTML characters, so a payload in v keeps its bytes and its length. If v cannot be
// encoded, AppendEncoded returns dst and the error.
func AppendEncoded(dst []byte, v any) ([]byte, error) {
	out := bytes.NewBuffer(dst)
	encoder := json.NewEncoder(out)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return dst, err
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), nil
}

// EncodeJSON is like AppendEncoded for a value that can always be encoded. It panics otherwise.
func EncodeJSON(v any) []byte {
	text, err := AppendEncoded(nil, v)
	if err != nil {
		panic(err)
	}
	return text
}

// AppendString appends text as a JSON string. Each byte that is not UTF-8 becomes U+FFFD. It escapes
// only what JSON requires, so call EscapeLineBreaks on output that must be one line.
func AppendString[T ~string | ~[]byte](dst []byte, text T) []byte {
	return appendString(dst, []byte(text), false)
}

// AppendValue appends text as one JSON value in valid UTF-8, by the rules for a payload: text that
// fails IsJSON becomes a string.
func AppendValue(dst, text []byte) []byte { return appendValue(dst, text, false) }

// Compact returns a copy of text without the white space between its tokens, or nil if text is not
// one JSON value. It accepts as many levels as encoding/json does, which is more than MaxDepth.
func Compact(text []byte) []byte {
	var line bytes.Buffer
	if len(text) == 0 || json.Compact(&line, text) != nil {
		return nil
	}
	return line.Bytes()
}

// CompactOptional is like Compact for an optional field, in which null means that there is no value.
// It returns nil for null.
func CompactOptional(text []byte) []byte {
	value := Compact(text)
	if string(value) == "null" {
		return nil
	}
	return value
}
