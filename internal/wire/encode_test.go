package wire_test

import (
	"bytes"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/message"
	"gopush/internal/wire"
	"gopush/internal/wire/resp"
)

func TestAppend(t *testing.T) {
	t.Parallel()
	m := message.Message{Key: "a b", ID: 17000000000000004, Prev: 8, Payload: []byte(` {"a": 1}`)}
	binary := message.Message{Key: "k", ID: 4, Payload: []byte{0xff}}
	fields := message.Message{Key: "k", ID: 17000000000000004, Form: message.Fields, Payload: []byte("*4\r\n$1\r\nb\r\n$1\r\n1\r\n$1\r\na\r\n$0\r\n\r\n")}
	for _, tt := range []struct {
		name string
		v    wire.Variant
		m    *message.Message
		want string
	}{
		{"RESP", 0, &m, "$47\r\n" + `{"msg":{"a":1},"mid":17000000000000004,"gid":0}` + "\r\n"},
		{"RESP, old", wire.Old, &m, "$53\r\n" + `{"msg":" {\"a\": 1}","mid":17000000000000004,"gid":0}` + "\r\n"},
		{"RESP, resumed", wire.Prev, &m, "$56\r\n" + `{"msg":{"a":1},"mid":17000000000000004,"gid":0,"prev":8}` + "\r\n"},
		{"WebSocket", wire.Bare, &m, `{"msg":{"a":1},"mid":17000000000000004,"gid":0}`},
		{"WebSocket, old and resumed", wire.Bare | wire.Old | wire.Prev, &m, `{"msg":" {\"a\": 1}","mid":17000000000000004,"gid":0,"prev":8}`},
		{"fields", wire.Bare, &fields, `{"msg":{"b":"1","a":""},"mid":17000000000000004,"gid":0}`},
		{"exact bytes", wire.Bare | (&wire.Sub{Base64: true}).Variant(), &binary, "{\"msg\":\"\ufffd\"," + `"mid":4,"gid":0,"base64":"/w=="}`},
		{"fields, old", wire.Old, &fields, "$66\r\n" + `{"msg":"{\"b\":\"1\",\"a\":\"\"}","mid":17000000000000004,"gid":0}` + "\r\n"},
	} {
		if got := tt.v.Append([]byte("before"), tt.m.Key, tt.m); string(got) != "before"+tt.want {
			t.Errorf("%s: %q, want %q after %q", tt.name, got, tt.want, "before")
		}
	}
}

func TestRESPRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		piece := rapid.SliceOfN(rapid.Byte(), 0, 100).Draw(t, "payload")
		m := message.Message{Key: "k", ID: 4, Prev: 8, Payload: bytes.Repeat(piece, rapid.SampledFrom([]int{1, 5, 1000}).Draw(t, "times"))}
		v := wire.Variant(rapid.IntRange(0, int(wire.Old|wire.Prev)).Draw(t, "variant"))
		frame := v.Append(nil, m.Key, &m)
		want := m.AppendJSON(nil, v&wire.Old != 0, v&wire.Prev != 0)
		if _, body, n, err := resp.ParseReply(frame, 1<<20); err != nil || n != len(frame) || !bytes.Equal(body, want) {
			t.Fatalf("variant %b of %q is read as %q, %v, want %q", v, m.Payload, body, err, want)
		}
	})
}

func TestAppendNotices(t *testing.T) {
	t.Parallel()
	for want, got := range map[string][]byte{
		".+g 17000000000000004\r\n":  wire.AppendGap([]byte("."), 17000000000000004),
		"+g 9223372036854775807\r\n": wire.AppendGap(nil, 1<<63-1),
		"+r 1500\r\n":                wire.AppendRetry(nil, 1500e6),
	} {
		if string(got) != want {
			t.Errorf("appended %q, want %q", got, want)
		}
	}
}

func TestAppendDoesNotAllocate(t *testing.T) {
	m := message.Message{Key: "k", ID: 4, Payload: []byte(`{"text": "` + strings.Repeat("hello ", 20) + `"}`)}
	fields := message.Message{Key: "k", ID: 17000000000000004, Form: message.Fields, Payload: message.AppendFields(nil, [][]byte{[]byte("text"), m.Payload})}
	dst := make([]byte, 0, 1000)
	for v := range 2 * wire.Bare {
		for _, m := range []*message.Message{&m, &fields} {
			if allocs := testing.AllocsPerRun(100, func() { v.Append(dst, "k", m) }); allocs != 0 {
				t.Errorf("variant %b of form %v: %v allocations, want 0", v, m.Form, allocs)
			}
		}
	}
}

func BenchmarkAppend(b *testing.B) {
	m := message.Message{ID: 17000000000000004, Prev: 17000000000000000, Payload: []byte(`{"text":"hello","user":4711,"rest":"` + strings.Repeat("x", 90) + `"}`)}
	for name, v := range map[string]wire.Variant{"resp": 0, "resp-old": wire.Old, "resp-prev": wire.Prev, "ws": wire.Bare} {
		b.Run(name, func(b *testing.B) {
			var dst []byte
			b.ReportAllocs()
			for b.Loop() {
				dst = v.Append(dst[:0], "k", &m)
			}
		})
	}
}
