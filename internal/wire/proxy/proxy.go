// Package proxy parses the client addresses that proxies pass on. It handles the PROXY protocol
// header at the start of a connection, in version 1 (text) and version 2 (binary), and the HTTP
// headers X-Forwarded-For and Forwarded.
//
// The package does no I/O. The caller must decide whether the sender is a trusted proxy.
package proxy

import (
	"bytes"
	"errors"
	"net/netip"
)

// Header is a parsed PROXY protocol header.
type Header struct {
	Source netip.AddrPort // the client's address; the zero value if the proxy gives none
	Local  bool           // the connection is the proxy's own, such as a health check
	Size   int            // length of the header in bytes
}

// ErrNone is returned by Parse if the input does not begin with a PROXY protocol header.
var ErrNone = errors.New("no PROXY protocol header")

// ErrMalformed is wrapped by the errors of Parse if the input begins like a header but is invalid.
var ErrMalformed = errors.New("malformed PROXY protocol header")

// These are the prefixes of version 1 and version 2 headers. See
// https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt
const (
	linePrefix = "PROXY "
	signature  = "\r\n\r\n\x00\r\nQUIT\n"
)

// MaxSize is the maximum length of a header in bytes. Only version 2 can reach it, with its fixed
// part of 16 bytes and the highest length that fits into two bytes.
const MaxSize = 16 + 0xffff

// Parse parses the header at the start of b. If Size is 0 and the error is nil, the header is
// incomplete and more bytes are needed. Parse does not retain b.
func Parse(b []byte) (Header, error) {
	switch {
	case matchesPrefix(b, signature):
		return parseBinary(b)
	case matchesPrefix(b, linePrefix):
		return parseLine(b)
	}
	return Header{}, ErrNone
}

// matchesPrefix reports whether b begins with s or is a prefix of s.
func matchesPrefix(b []byte, s string) bool {
	n := min(len(b), len(s))
	return bytes.Equal(b[:n], []byte(s[:n]))
}
