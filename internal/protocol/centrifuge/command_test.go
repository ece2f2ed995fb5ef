package centrifuge

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
)

// appendField appends a protobuf field: a varint for an int, and a length-delimited field
// otherwise.
func appendField[T []byte | string | int](dst []byte, number protowire.Number, value T) []byte {
	switch v := any(value).(type) {
	case int:
		return protowire.AppendVarint(protowire.AppendTag(dst, number, protowire.VarintType), uint64(v))
	case string:
		return protowire.AppendString(protowire.AppendTag(dst, number, protowire.BytesType), v)
	case []byte:
		return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), v)
	}
	panic("no such field")
}

// TestJSONAndProtobufCommandsAreEqual encodes commands with the field numbers of client.proto, and
// checks that they parse to the same values as their JSON.
func TestJSONAndProtobufCommandsAreEqual(t *testing.T) {
	id := slices.Clip(appendField(nil, 1, 7))
	sub := appendField(appendField(appendField(appendField(appendField(nil, 1, "room"), 2, "a.b.c"), 3, 1), 6, "e"), 7, 17976529800000404)
	for _, c := range []struct {
		json  string
		bytes []byte
	}{
		{`{"id":7}`, id},
		{`{"id":7,"connect":{"token":"t","subs":{"room":{"recover":true,"offset":3}}}}`, appendField(id, 4, appendField(appendField(nil, 1, "t"), 3, appendField(appendField(nil, 1, "room"), 2, appendField(appendField(nil, 3, 1), 7, 3))))},
		{`{"id":7,"subscribe":{"channel":"room","token":"a.b.c","recover":true,"epoch":"e","offset":17976529800000404}}`, appendField(id, 5, sub)},
		{`{"id":7,"subscribe":{"channel":"room","offset":null}}`, appendField(id, 5, appendField(nil, 1, "room"))},
		{`{"id":7,"unsubscribe":{"channel":"room"}}`, appendField(id, 6, appendField(nil, 1, "room"))},
		{`{"id":7,"publish":{"channel":"room","data":[1]}}`, appendField(id, 7, appendField(appendField(nil, 1, "room"), 2, "[1]"))},
		{`{"id":7,"history":{"channel":"room","limit":-1,"since":{"offset":9,"epoch":"e"},"reverse":true}}`, appendField(id, 10, appendField(appendField(appendField(appendField(nil, 1, "room"), 7, -1), 8, appendField(appendField(nil, 1, 9), 2, "e")), 9, 1))},
		{`{"id":7,"connect":{"data":[1],"name":"js","version":"2"}}`, appendField(id, 4, appendField(appendField(appendField(nil, 2, "[1]"), 4, "js"), 5, "2"))},
		{`{"id":7,"subscribe":{"data":[1],"join_leave":true}}`, appendField(id, 5, appendField(appendField(nil, 8, "[1]"), 11, 1))},
		{`{"id":7,"rpc":{"data":[1],"method":"sum"}}`, appendField(id, 13, appendField(appendField(nil, 1, "[1]"), 2, "sum"))},
		{`{"id":7,"refresh":{"token":"t"}}`, appendField(id, 14, appendField(nil, 1, "t"))},
		{`{"id":7,"sub_refresh":{"channel":"room","token":"t"}}`, appendField(id, 15, appendField(appendField(nil, 1, "room"), 2, "t"))},
	} {
		want, n, err := (&client{format: frameJSON}).parseNext([]byte(c.json + "\n{"))
		if err != nil || n != len(c.json)+1 {
			t.Errorf("%s: read %d bytes: %v", c.json, n, err)
		}
		framed := protowire.AppendBytes(nil, c.bytes)
		got, n, err := (&client{format: frameProtobuf}).parseNext(append(framed, 9))
		if err != nil || n != len(framed) || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: protobuf gives %+v after %d of %d bytes: %v", c.json, got, n, len(framed), err)
		}
	}
}

// FuzzFields checks that forEachField accepts the same input as protowire, with the same result.
func FuzzFields(f *testing.F) {
	f.Add(appendField(appendField(nil, 1, 7), 5, appendField(appendField(nil, 1, "room"), 7, 3)))
	f.Add([]byte{0x09, 1, 2, 3, 4, 5, 6, 7, 8, 0x0d, 1, 2, 3, 4})
	f.Add([]byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01})
	f.Add([]byte{0x80, 0x80, 0x80, 0x80, 0x10, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parseCommand(b) // parseCommand must terminate for any input.
		var want, got []byte   // the fields that protowire and forEachField found, encoded again
		ok := true
		for rest := b; len(rest) > 0; {
			number, kind, n := protowire.ConsumeField(rest)
			if n < 0 || kind == protowire.StartGroupType {
				ok = false
				break
			}
			_, _, head := protowire.ConsumeTag(rest)
			switch kind {
			case protowire.VarintType:
				v, _ := protowire.ConsumeVarint(rest[head:])
				want = appendField(want, number, int(v))
			case protowire.BytesType:
				v, _ := protowire.ConsumeBytes(rest[head:])
				want = appendField(want, number, v)
			default: // No command has a fixed-size field.
				want = appendField(want, number, 0)
			}
			rest = rest[n:]
		}
		err := forEachField(b, func(number int, v uint64, data []byte) error {
			if data != nil {
				got = appendField(got, protowire.Number(number), data)
			} else {
				got = appendField(got, protowire.Number(number), int(v))
			}
			return nil
		})
		if (err == nil) != ok {
			t.Fatalf("%x: fields says %v, protowire accepts it: %t", b, err, ok)
		}
		if ok && !bytes.Equal(got, want) {
			t.Fatalf("%x: fields %x, not %x", b, got, want)
		}
	})
}

func TestMalformedCommandsAreRefused(t *testing.T) {
	t.Parallel()
	for in, f := range map[string]format{
		`{"id":1,"subscribe":{"offset":1e19}}`: frameJSON,
		"\x80":                                 frameProtobuf, // The length is cut off.
		"\x7f\x08\x01":                         frameProtobuf, // The command is cut off.
	} {
		if cmd, _, err := (&client{format: f}).parseNext([]byte(in)); err == nil {
			t.Errorf("%q is parsed as %+v, want an error", in, cmd)
		}
	}
}

func TestCommandThatIsCutOffIsNotComplete(t *testing.T) {
	t.Parallel()
	for f, cmd := range map[format]string{frameJSON: `{"id":1}` + "\n", frameProtobuf: "\x02\x08\x01"} {
		for cut := range len(cmd) {
			in := cmd + cmd + cmd[:cut]
			if got := f.completeLength([]byte(in)); got != 2*len(cmd) {
				t.Errorf("%q has %d bytes of complete commands, want %d", in, got, 2*len(cmd))
			}
		}
	}
}

func TestOversizedCommandIsReplacedOnlyIfItNeedsAnAnswer(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{`{"id":7,"rpc":{}}`: `{"id":7,"publish":{}}` + "\n", `{"send":{}}`: ""} {
		if got, n := lineJSON.replaceOversized([]byte(in + "\n{}")); string(got) != want || n != len(in)+1 {
			t.Errorf("%s: %d bytes are replaced by %q, want %q", in, n, got, want)
		}
	}
}

func TestMalformedCallOfAStreamIsRefused(t *testing.T) {
	t.Parallel()
	if _, offset, err := parseStreamCall([]byte(`{"key":"k","offset":7}`), 50); !errors.Is(err, errStreamData) {
		t.Errorf("a number as the offset gives %d, %v, want a refusal", offset, err)
	}
}

func TestOffsetThatIsNoNumberIsRefused(t *testing.T) {
	t.Parallel()
	var o Offset
	if err := o.UnmarshalJSON([]byte(`"latest"`)); err == nil {
		t.Errorf("the offset is parsed as %d, want an error", o)
	}
}
