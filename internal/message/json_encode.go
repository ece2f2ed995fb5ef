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

// AppendValue appends text as one JSON value in valid UTF-8, by the rules for a payload: text that
// fails IsJSON becomes a string.
func AppendValue(dst, text []byte) []byte { return appendValue(dst, text, false) }

// Compact returns a copy of text without the white space between its tokens, or nil if text is not
// one JSON value. It accepts as many levels as encoding/json does, which is more than MaxDepth.
func Compact(text []byte) []byte {
	const maxDepthOfDecoder = 10000
	compact, ok := appendCompact(make([]byte, 0, len(text)), text, maxDepthOfDecoder)
	if !ok {
		return nil
	}
	return compact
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
