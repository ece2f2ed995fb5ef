package sse

import (
	"bytes"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/message"
)

// refuse appends an error response of the v1 API, for a request that was refused after its
// connection had left net/http. The response has the headers that the stream would have had, such
// as those for CORS.
func (st *stream) refuse(dst []byte, r *gateway.Refusal) []byte {
	body := fmt.Appendf(nil, `{"error":{"code":%q,"message":%s}}`, r.Code, message.AppendKey(nil, r.Text))
	dst = fmt.Appendf(dst, "HTTP/1.1 %d %s\r\n", r.Status, http.StatusText(r.Status))
	_, headers, _ := bytes.Cut(bytes.TrimSuffix(st.headers, []byte("\r\n")), []byte("\r\n"))
	for line := range bytes.Lines(headers) {
		if !bytes.HasPrefix(line, []byte("Content-Type:")) {
			dst = append(dst, line...)
		}
	}
	if r.RetryAfter > 0 {
		dst = fmt.Appendf(dst, "Retry-After: %d\r\n", int((r.RetryAfter+time.Second-1)/time.Second))
	} else {
		dst = append(dst, `WWW-Authenticate: Bearer realm="gopush"`+"\r\n"...)
	}
	st.positions = nil
	return fmt.Appendf(dst, "Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}

// isRefused reports whether refuse has written the whole response.
func (st *stream) isRefused() bool { return st.positions == nil }
