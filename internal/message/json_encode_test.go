package message_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"gopush/internal/message"
)

func TestEncodersEscapeOnlyWhatTheyMust(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, quoted, encoded string }{
		{"", `""`, `""`},
		{"<a href='x'>&", `"<a href='x'>&"`, `"<a href='x'>&"`},
		{"你好 😀 \ufffd", "\"你好 😀 \ufffd\"", "\"你好 😀 \ufffd\""},
		{"\"\\/\b\f\n\r\t", `"\"\\/\b\f\n\r\t"`, `"\"\\/\b\f\n\r\t"`},
		{"\x00\x1f\x7f\u0085", `"\u0000\u001f` + "\x7f\u0085\"", `"\u0000\u001f` + "\x7f\u0085\""},
		{"\xff\xfe\xe4\xbd", "\"\ufffd\ufffd\ufffd\ufffd\"", "\"\ufffd\ufffd\ufffd\ufffd\""},
		{"\u2028\u2029", "\"\u2028\u2029\"", `"\u2028\u2029"`},
	} {
		if got := message.AppendString(nil, c.text); string(got) != c.quoted {
			t.Errorf("AppendString(%q) = %s, want %s", c.text, got, c.quoted)
		}
		if got := message.EncodeJSON(c.text); string(got) != c.encoded {
			t.Errorf("EncodeJSON(%q) = %s, want %s", c.text, got, c.encoded)
		}
	}
}

func TestAppendEncodedKeepsWhatPrecedesTheValue(t *testing.T) {
	t.Parallel()
	got, err := message.AppendEncoded([]byte("data: "), json.RawMessage(`{"a": "<b>"}`))
	if want := `data: {"a":"<b>"}`; string(got) != want || err != nil {
		t.Errorf("AppendEncoded() = %q, %v, want %q", got, err, want)
	}

	got, err = message.AppendEncoded([]byte("data: "), json.RawMessage(`{`))
	if string(got) != "data: " || err == nil {
		t.Errorf("AppendEncoded() of invalid JSON = %q, %v, want the prefix and an error", got, err)
	}
}

func TestEncodeJSONPanicsInsteadOfReturningNothing(t *testing.T) {
	t.Parallel()
	defer func() {
		if recover() == nil {
			t.Error("EncodeJSON() of invalid JSON did not panic")
		}
	}()
	message.EncodeJSON(json.RawMessage(`{`))
}

func FuzzCompactAgreesWithTheStandardLibrary(f *testing.F) {
	for _, text := range []string{
		"", " ", "null", " null ", "nul", "{", "1 2", `"null"`, "[ 1.0e+3 , \"\\u003c<\u2028\xff\" ]\r\n",
		`{ "名": [ ], "名": { } }`, `"\u12`,
	} {
		f.Add([]byte(text))
	}
	for _, depth := range []int{message.MaxDepth + 1, 10000, 10001} {
		f.Add([]byte(strings.Repeat("[", depth) + strings.Repeat("]", depth)))
		f.Add([]byte(strings.Repeat(`{"":`, depth) + "0" + strings.Repeat("}", depth)))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		var want bytes.Buffer
		isValid := json.Compact(&want, text) == nil

		got := message.Compact(slices.Clip(text)) // Reading beyond the end then panics.
		if !bytes.Equal(got, want.Bytes()) || (got != nil) != isValid {
			t.Errorf("Compact(%.80q) = %.80q, want %.80q", text, got, want.Bytes())
		}
		hasValue := isValid && want.String() != "null"
		if got := message.CompactOptional(text); (got != nil) != hasValue {
			t.Errorf("CompactOptional(%.80q) = %.80q", text, got)
		}
	})
}
