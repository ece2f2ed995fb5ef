package message_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"gopush/internal/message"
)

func FuzzEscapeLineBreaks(f *testing.F) {
	for _, text := range []string{"plain", "a\u2028b\u2029c\u0085d\u2028", "\\\u2028", "…é\u2027\xe2\x80"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		const prefix = "\u2028"
		value := (&message.Message{Payload: []byte("text: " + text)}).AppendMsg(nil)
		line, ok := bytes.CutPrefix(message.EscapeLineBreaks(append([]byte(prefix), value...), len(prefix)), []byte(prefix))
		if !ok || bytes.ContainsAny(line, "\u0085\u2028\u2029") {
			t.Fatalf("%q becomes %q, want no line breaks and an unchanged prefix", value, line)
		}
		var got, want string
		if json.Unmarshal(line, &got) != nil || json.Unmarshal(value, &want) != nil || got != want {
			t.Errorf("%q becomes %q, which means something else", value, line)
		}
	})
}

func TestEscapeLineBreaksDoesNotAllocateForOtherText(t *testing.T) {
	line := []byte(`{"msg":"žluťoučký … © 馬"}`)
	if n := testing.AllocsPerRun(10, func() { message.EscapeLineBreaks(line, 0) }); n != 0 {
		t.Errorf("got %v allocations, want 0", n)
	}
}
