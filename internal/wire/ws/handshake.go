package ws

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// Accept checks r against RFC 6455 section 4.2.1. It returns the complete 101 response that opens
// the connection, and reports whether permessage-deflate was negotiated. subprotocol must be "" or
// a subprotocol that r offers. Accept does not check the Origin header. Any error is a
// *HandshakeError.
func Accept(r *http.Request, subprotocol string) (reply []byte, deflate bool, err error) {
	if err := checkUpgrade(r); err != nil {
		return nil, false, err
	}
	key, err := parseKey(r.Header)
	if err != nil {
		return nil, false, err
	}
	extension, err := negotiate(r.Header["Sec-Websocket-Extensions"])
	if err != nil {
		return nil, false, err
	}
	const fixedSize = 183 // the reply with all header names, but no extension or subprotocol
	reply = make([]byte, 0, fixedSize+len(extension)+len(subprotocol))
	reply = append(reply, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: "...)
	reply = appendAcceptKey(reply, key)
	if extension != "" {
		reply = append(reply, "\r\nSec-WebSocket-Extensions: "...)
		reply = append(reply, extension...)
	}
	if subprotocol != "" {
		reply = append(reply, "\r\nSec-WebSocket-Protocol: "...)
		reply = append(reply, subprotocol...)
	}
	return append(reply, "\r\n\r\n"...), extension != "", nil
}

// AcceptKey returns the Sec-WebSocket-Accept that answers a Sec-WebSocket-Key, RFC 6455
// section 4.2.2, point 5.4.
func AcceptKey(key string) string { return string(appendAcceptKey(nil, key)) }

func appendAcceptKey(dst []byte, key string) []byte {
	const guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11" // fixed by RFC 6455
	text := append(make([]byte, 0, sha1.BlockSize), key...)
	sum := sha1.Sum(append(text, guid...))
	return base64.StdEncoding.AppendEncode(dst, sum[:])
}

// checkUpgrade checks that r is a valid HTTP request to upgrade to WebSocket.
func checkUpgrade(r *http.Request) error {
	switch {
	case r.Method != http.MethodGet:
		return handshakeError(http.StatusMethodNotAllowed, "a WebSocket handshake is a GET")
	case r.ProtoMajor != 1 || r.ProtoMinor < 1:
		return handshakeError(http.StatusHTTPVersionNotSupported, "a WebSocket handshake needs HTTP/1.1")
	case r.Host == "":
		return handshakeError(http.StatusBadRequest, "no Host")
	case r.ContentLength != 0: // ContentLength is -1 for a chunked body.
		return handshakeError(http.StatusBadRequest, "a WebSocket handshake has no body")
	case !hasToken(r.Header["Upgrade"], "websocket"):
		return handshakeError(http.StatusUpgradeRequired, "this path is for WebSocket clients, and the request has no header Upgrade: websocket. If a WebSocket client sent it, a proxy on the way has removed the header")
	case !hasToken(r.Header["Connection"], "upgrade"):
		return handshakeError(http.StatusBadRequest, "no Connection: Upgrade")
	}
	return nil
}

// parseKey checks Sec-WebSocket-Version and returns the value of Sec-WebSocket-Key.
func parseKey(h http.Header) (key string, err error) {
	if versions := h["Sec-Websocket-Version"]; len(versions) != 1 || versions[0] != "13" {
		return "", handshakeError(http.StatusUpgradeRequired, "Sec-WebSocket-Version must be 13")
	}
	keys := h["Sec-Websocket-Key"]
	if len(keys) != 1 {
		return "", handshakeError(http.StatusBadRequest, "there must be one Sec-WebSocket-Key")
	}
	nonce, err := base64.StdEncoding.DecodeString(keys[0])
	if err != nil || len(nonce) != 16 {
		return "", handshakeError(http.StatusBadRequest, "Sec-WebSocket-Key must be 16 bytes in base64")
	}
	return keys[0], nil
}

// Offers reports whether r offers a subprotocol.
func Offers(r *http.Request, subprotocol string) bool {
	return hasToken(r.Header["Sec-Websocket-Protocol"], subprotocol)
}

// hasToken reports whether any of the comma-separated lists in values contains word, ignoring case.
func hasToken(values []string, word string) bool {
	for _, value := range values {
		for item := range strings.SplitSeq(value, ",") {
			if strings.EqualFold(strings.Trim(item, " \t"), word) {
				return true
			}
		}
	}
	return false
}

// HandshakeError reports that a WebSocket handshake was rejected.
type HandshakeError struct {
	Status int    // the HTTP status code of the response
	Reason string // one line that tells the client what is wrong

	RetryAfter time.Duration // delay before the client may try again; 0 omits Retry-After
}

// RetryAfterSeconds returns the value of the Retry-After header in whole seconds, rounded up.
func (e *HandshakeError) RetryAfterSeconds() string {
	return strconv.Itoa(int((e.RetryAfter + time.Second - 1) / time.Second))
}

func handshakeError(status int, reason string) *HandshakeError {
	return &HandshakeError{Status: status, Reason: reason}
}

func (e *HandshakeError) Error() string {
	return fmt.Sprintf("websocket handshake: %s (%d)", e.Reason, e.Status)
}

// Response returns the complete HTTP response. The caller must close the connection after sending
// it.
func (e *HandshakeError) Response() []byte {
	head := []string{
		fmt.Sprintf("HTTP/1.1 %d %s", e.Status, http.StatusText(e.Status)),
		"Content-Type: text/plain; charset=utf-8",
		fmt.Sprintf("Content-Length: %d", len(e.Reason)+1),
		"Connection: close",
	}
	switch e.Status {
	case http.StatusMethodNotAllowed:
		head = append(head, "Allow: GET")
	case http.StatusUpgradeRequired:
		head = append(head, "Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13")
	}
	if e.RetryAfter > 0 {
		head = append(head, "Retry-After: "+e.RetryAfterSeconds())
	}
	return []byte(strings.Join(head, "\r\n") + "\r\n\r\n" + e.Reason + "\n")
}
