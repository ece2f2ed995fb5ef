package tlsconn

import (
	"bytes"
	"crypto/tls"
	"reflect"
	"unsafe"
)

// A tls.Conn never frees the buffers that held its handshake and its largest record. They account
// for 4 KiB of the 9 KiB that an idle connection would cost, and for 33 KiB once a client has sent
// a large record. Package crypto/tls has no API to release them, so this package finds the
// unexported fields by name and resets them. That is safe if the buffer is empty and no method of
// the tls.Conn is running. If a future crypto/tls lacks these fields, nothing is released and a
// test fails.

// bufferOffsets holds the offsets of the input and handshake buffers within a tls.Conn.
var bufferOffsets = findBufferOffsets()

func findBufferOffsets() (offsets []uintptr) {
	for _, name := range []string{"rawInput", "hand"} {
		if f, ok := reflect.TypeFor[tls.Conn]().FieldByName(name); ok && f.Type == reflect.TypeFor[bytes.Buffer]() {
			offsets = append(offsets, f.Offset)
		}
	}
	return offsets
}

// releaseBuffers frees the empty buffers of conn. No other goroutine may use conn meanwhile.
func releaseBuffers(conn *tls.Conn) {
	for _, offset := range bufferOffsets {
		if buffer := (*bytes.Buffer)(unsafe.Add(unsafe.Pointer(conn), offset)); buffer.Len() == 0 {
			*buffer = bytes.Buffer{}
		}
	}
}
