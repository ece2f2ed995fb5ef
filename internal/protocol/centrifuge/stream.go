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

// Where a WebSocket is impossible, the answers and messages are the body of one response, and further commands come as requests of their own:
//
//	POST /connection/http_stream, or GET /connection/sse ─> response, which does not end
//	POST /emulation ─> [Config.Forward ─> the node that has it] ─> Feed ─> the same connection

// httpStream is the state of such a connection.
type httpStream struct {
	secret [16]byte // without it nobody speaks for the client
}

// maxCommands is how many bytes of commands a connection is given at once.
const maxCommands = 64 << 10

// session returns the text that names s in requests with further commands.
func (h *httpStream) session(s gateway.Session) string {
	b := binary.BigEndian.AppendUint64(nil, s.Number())
	return base64.RawURLEncoding.EncodeToString(append(b, h.secret[:]...))
}

// Stream serves a connection over HTTP: its first command is the body of a POST, or the parameter cf_connect. The error is a refusal that nobody was told of.
func (p *Protocol) Stream(ln *gateway.Listener) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		c, contentType := &client{form: lineJSON, stream: new(httpStream)}, "application/json"
		first, err := io.ReadAll(io.LimitReader(r.Body, maxCommands+1))
		switch {
		case err != nil:
			return nil // the client has gone
		case len(first) > maxCommands:
			return errTooLarge
		case r.Method == http.MethodGet:
			c.form, contentType, first = eventJSON, "text/event-stream", []byte(r.URL.Query().Get("cf_connect"))
		case r.Header.Get("Content-Type") == "application/octet-stream":
			c.form, contentType = lineProtobuf, "application/octet-stream"
		}
		rand.Read(c.stream.secret[:])
		err = ln.Open(w, r, p, c, gateway.StreamHead(w.Header().Clone(), contentType), first)
		if refusal := (*gateway.Refusal)(nil); errors.As(err, &refusal) {
			return refusal
		}
		return nil
	}
}
