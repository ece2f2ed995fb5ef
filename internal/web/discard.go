package web

import (
	"io"
	"net/http"
	"time"
)

// Many clients do not read the response before they have sent their whole body. If the connection
// closes earlier, they report "broken pipe" instead of the status, such as 413 or 401. The unread
// rest of a body is therefore read and discarded, within these limits.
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
	// Use a copy, because net/http checks the type of the original request's Body.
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
