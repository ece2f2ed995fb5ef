package gateway

import (
	"net/http"
	"time"
)

// A truncated response is chunked, but lacks the last chunk, so the client treats its end as an
// error.

// truncationPause is the time between the last bytes of a truncated response and the end of its
// connection. When the error occurs, browsers discard the bytes that the page has not read yet, and
// those bytes contain the disconnect notice.
const truncationPause = 100 * time.Millisecond

// Truncating is a Session.State whose connection may carry a truncated response.
type Truncating interface {
	IsTruncated() bool
}

// truncatedResponse is the state of a connection that SendTruncated has answered in place.
type truncatedResponse struct{}

func (truncatedResponse) IsTruncated() bool { return true }

// SendTruncated sends a short response with its headers on the HTTP/1.1 connection of w, and closes
// that connection. The handler must not use w afterwards.
func SendTruncated(w http.ResponseWriter, response []byte) {
	nc, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return // The client has disconnected.
	}
	if inPlace, ok := nc.(*inPlaceWriter); ok {
		inPlace.truncated = response
		return
	}

	_ = nc.SetWriteDeadline(time.Now().Add(flushTimeout))
	_, _ = nc.Write(response) // The connection is closed anyway.
	time.AfterFunc(truncationPause, func() { nc.Close() })
}

// lingerAfterPause is like linger, but first waits for truncationPause.
func (l *loop) lingerAfterPause(c *conn) {
	c.state = flushing
	l.wheel.set(&l.conns, c, l.deadlineIn(flushTimeout))

	id := c.id
	l.after(truncationPause, func(l *loop) {
		if c := l.find(id); c != nil && !c.hasEnded() && c.state == flushing && c.out == nil {
			l.shutDown(c)
		}
	})
}
