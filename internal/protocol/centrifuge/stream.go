package centrifuge

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"net/http"

	"gopush/internal/gateway"
)

// Where WebSocket is unavailable, the server streams answers and messages in the body of one HTTP
// response. The client sends further commands in separate requests:
//
//	POST /connection/http_stream, or GET /connection/sse ─> endless response
//	POST /emulation ─> [Config.Forward ─> the connection's node] ─> Feed ─> the same connection

// httpStream is the state of a connection over HTTP.
type httpStream struct {
	// secret proves that an HTTP request with further commands (POST /emulation) comes from the
	// client of this connection.
	secret [16]byte
}

// maxCommandBytes is the maximum total size of the commands that are passed to a connection over
// HTTP at once.
const maxCommandBytes = 64 << 10

// session returns the string with which the client names its connection s when it sends further
// commands (POST /emulation). The string encodes the connection's number and secret.
func (h *httpStream) session(s gateway.Session) string {
	b := binary.BigEndian.AppendUint64(nil, s.Number())
	return base64.RawURLEncoding.EncodeToString(append(b, h.secret[:]...))
}

// publishesOrCalls reports whether the commands include a publish or an rpc. It ignores what
// follows a malformed command, because the connection is closed there.
func (c *client) publishesOrCalls(commands []byte) bool {
	for len(commands) > 0 {
		cmd, n, err := c.parseNext(commands)
		if err != nil {
			return false
		}
		if cmd.Publish != nil || cmd.RPC != nil {
			return true
		}
		commands = commands[n:]
	}
	return false
}

// Stream returns a handler that opens a connection over HTTP. The first command is the body of a
// POST request, or the cf_connect parameter of a GET request. If the handler returns an error, the
// caller must send it to the client.
func (p *Protocol) Stream(ln *gateway.Listener) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		c, contentType := &client{format: lineJSON, extras: &extras{stream: new(httpStream)}}, "application/json"
		first, err := io.ReadAll(io.LimitReader(r.Body, maxCommandBytes+1))
		switch {
		case err != nil:
			return nil // The client has disconnected.
		case len(first) > maxCommandBytes:
			return errTooLarge
		case r.Method == http.MethodGet:
			c.format, contentType, first = eventJSON, "text/event-stream", []byte(r.URL.Query().Get("cf_connect"))
		case r.Header.Get("Content-Type") == "application/octet-stream":
			c.format, contentType = lineProtobuf, "application/octet-stream"
		}

		// A link or an image on any website can cause a GET request with the user's cookies and
		// without an Origin header. Such a request must not act in the name of the user.
		if headers := p.cfg.Clients.Forwarded(r); headers != "" {
			mayBeForged := r.Method == http.MethodGet && c.publishesOrCalls(first)
			if !mayBeForged {
				c.SetHeaders(headers)
			}
		}

		if len(first) > 0 {
			first = c.format.terminate(first)
		}
		rand.Read(c.stream().secret[:])
		err = ln.Open(w, r, p, c, gateway.StreamHead(w.Header().Clone(), contentType), first)
		if refusal := (*gateway.Refusal)(nil); errors.As(err, &refusal) {
			return refusal
		}
		return nil
	}
}
