package tlsconn

import (
	"bytes"
	"reflect"
	"testing"
)

// crypto/tls still has the buffer fields that release.go relies on, with the same names and type.
func TestBufferFieldsExist(t *testing.T) {
	t.Parallel()
	if n := len(bufferOffsets); n != 2 {
		t.Errorf("%d buffers of a tls.Conn are found, want 2: crypto/tls has changed, and idle connections cost 4 KiB more", n)
	}
}

func TestChangedBufferFieldsAreLeftAlone(t *testing.T) {
	t.Parallel()
	type buffers struct{ hand bytes.Buffer }
	moved := buffers{hand: bytes.Buffer{}}
	for name, conn := range map[string]any{
		"renamed":                struct{ input bytes.Buffer }{},
		"pointer":                struct{ hand *bytes.Buffer }{},
		"in an embedded struct":  struct{ buffers }{moved},
		"in an embedded pointer": struct{ *buffers }{&moved},
	} {
		if offsets := findBufferOffsets(reflect.TypeOf(conn)); len(offsets) > 0 {
			t.Errorf("%s: buffers are found at %v, want none", name, offsets)
		}
	}
}
