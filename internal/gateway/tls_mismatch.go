package gateway

import (
	"crypto/tls"
	"errors"
	"net/http"

	"gopush/internal/gateway/tlsconn"
)

// A client that uses https:// on a port without TLS, or http:// on a port with TLS, immediately
// gets a plain HTTP answer. Browsers, curl and most libraries then report the mistake. Without an
// answer they would report a broken connection or wait for a timeout.

const tlsHandshake = 22 // the first byte of a TLS connection: RFC 8446, section 5.1

var (
	errPlainPort = newRefusal(http.StatusBadRequest, BadHandshake, "this port does not use TLS: connect with http://, ws:// or tcp://")
	errTLSPort   = newRefusal(http.StatusBadRequest, BadHandshake, "this port uses TLS: connect with https://, wss:// or tls://")
)

// plaintextRefusal returns the answer for a client that does not use TLS on a TLS port, based on
// the first byte that it sent. It returns nil unless the client speaks HTTP or RESP.
func plaintextRefusal(first byte) []byte {
	switch {
	case isUpper(first):
		return errTLSPort.answer().Response()
	case first == '*':
		return []byte("-ERR this port uses TLS: connect with rediss:// or tls://\r\n")
	}
	return nil
}

// refusePlaintext answers a client that does not use TLS on a port with TLS.
func (ts *tlsSessions) refusePlaintext(l *loop, c *conn, b []byte) {
	if answer := plaintextRefusal(b[0]); answer != nil {
		l.sender.Send(l, c, answer, 0)
	}
	ts.failHandshake(l, c, tlsconn.ErrNotTLS)
}

// refusePlaintextNet is like refusePlaintext for a connection of the engine "net". The argument is
// the error with which the TLS handshake failed.
func refusePlaintextNet(err error) {
	if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok && plain.Conn != nil {
		// Errors do not matter, because the connection is closed next.
		_, _ = plain.Conn.Write(plaintextRefusal(plain.RecordHeader[0]))
	}
}

// isUpper reports whether b may begin an HTTP method.
func isUpper(b byte) bool { return b >= 'A' && b <= 'Z' }
