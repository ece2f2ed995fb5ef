package web

import (
	"io"
	"net/http"
	"time"
)

// Many clients do not read the response before they have sent their whole body. If the server
// closes the connection earlier, they report "broken pipe" instead of the status, such as 413 or
// 401. The server therefore reads and discards the rest of the body, up to this size and for at
// most this time.
const (
	maxDiscardBytes = 256 << 20
	discardTimeout  = 20 * time.Second

	smallBodyBytes = 256 << 10 // net/http itself discards up to this many bytes
)

// trackedBody records whether a body was read to its end.
type trackedBody struct {
	io.ReadCloser
	sawEOF bool
}

func (b *trackedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.sawEOF = b.sawEOF || err == io.EOF
	return n, err
}

// serveAndDiscardBody serves a request with h, and then discards the part of the body that h did
// not read. h must not hijack the connection.
func serveAndDiscardBody(h http.Handler, w http.ResponseWriter, r *http.Request) {
	if r.ContentLength >= 0 && r.ContentLength <= smallBodyBytes {
		h.ServeHTTP(w, r)
		return
	}
	body := &trackedBody{ReadCloser: r.Body}
	// Replace Body only in a copy of the request. net/http inspects the concrete type of the
	// original request's Body after the handler returns.
	tracked := r.WithContext(r.Context())
	tracked.Body = body
	h.ServeHTTP(w, tracked)
	if body.sawEOF {
		return
	}
	controller := http.NewResponseController(w)
	if controller.Flush() != nil || controller.SetReadDeadline(time.Now().Add(discardTimeout)) != nil {
		return
	}
	// Errors are ignored, because the response has already been sent.
	_, _ = io.CopyN(io.Discard, body, maxDiscardBytes)
}
