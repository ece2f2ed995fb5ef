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
// the tls.Conn is running. If a future crypto/tls renames or moves these fields, or changes their
// type, they are left alone and a test fails.

// bufferOffsets holds the offsets of the input and handshake buffers within a tls.Conn.
var bufferOffsets = findBufferOffsets(reflect.TypeFor[tls.Conn]())

// findBufferOffsets ignores the fields of embedded structs, because their offsets are relative to
// those structs.
func findBufferOffsets(conn reflect.Type) (offsets []uintptr) {
	for f := range conn.Fields() {
		isKnown := f.Name == "rawInput" || f.Name == "hand"
		if isKnown && f.Type == reflect.TypeFor[bytes.Buffer]() {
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
