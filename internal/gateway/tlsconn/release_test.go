package tlsconn

import "testing"

// crypto/tls still has the buffer fields that release.go relies on, with the same names and type.
func TestBufferFieldsExist(t *testing.T) {
	t.Parallel()
	if n := len(bufferOffsets); n != 2 {
		t.Errorf("%d buffers of a tls.Conn are found, want 2: crypto/tls has changed, and idle connections cost 4 KiB more", n)
	}
}
