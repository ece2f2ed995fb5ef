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
	unheardBytes   = 256 << 20
	unheardTimeout = 20 * time.Second

	smallBody = 256 << 10 // net/http itself discards up to this many bytes
)

// largeBody records whether a body was read to its end.
type largeBody struct {
	io.ReadCloser
	ended bool
}

func (b *largeBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.ended = b.ended || err == io.EOF
	return n, err
}

// hearOut serves a request with h, and then discards the part of the body that h did not read. h
// must not hijack the connection.
func hearOut(h http.Handler, w http.ResponseWriter, r *http.Request) {
	if r.ContentLength >= 0 && r.ContentLength <= smallBody {
		h.ServeHTTP(w, r)
		return
	}
	body := &largeBody{ReadCloser: r.Body}
	// Use a copy, because net/http checks the type of the original request's Body.
	watched := r.WithContext(r.Context())
	watched.Body = body
	h.ServeHTTP(w, watched)
	if body.ended {
		return
	}
	answer := http.NewResponseController(w)
	if answer.Flush() != nil || answer.SetReadDeadline(time.Now().Add(unheardTimeout)) != nil {
		return
	}
	// Errors are ignored, because the response has already been sent.
	_, _ = io.CopyN(io.Discard, body, unheardBytes)
}
