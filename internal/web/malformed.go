package web

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/trust"
)

// CountMalformedRequests instruments the server s to count the requests that net/http refuses
// before any handler runs, because their headers are malformed. It must be called before s starts
// serving. It also stores each connection's trust.Caller in the contexts of its requests, for
// trust.FromContext.
//
// The connections of s must have a method Written that returns the number of bytes written. That
// count is the only way to notice a response that net/http generates by itself.
func (m *Metrics) CountMalformedRequests(s *http.Server) {
	h := &requestTracker{next: s.Handler, refused: m.refused.WithLabelValues("bad_head")}
	s.Handler, s.ConnContext, s.ConnState = h, h.connContext, h.connState
	// Pass "OPTIONS *" to the handler. Otherwise net/http would answer it by itself, and the
	// request would be counted as malformed.
	s.DisableGeneralOptionsHandler = true
}

// requestTracker tracks the current request of each connection of a server.
type requestTracker struct {
	next    http.Handler
	refused prometheus.Counter
	conns   sync.Map // maps each net.Conn that net/http serves to its *requestState
}

// requestState is the current request of a connection. Only the connection's goroutine uses it.
type requestState struct {
	conn    net.Conn
	handled bool  // a handler has received the request
	written int64 // bytes written to the connection before this request

	// These fields count the consecutive simple pushes on the connection; see returnToLoop.
	// simplePushes includes this request, and earlierSimplePushes ends with the previous one.
	simplePushes, earlierSimplePushes int
	earlierRequests                   int // since net/http got the connection
}

type requestStateKey struct{}

func (h *requestTracker) connContext(ctx context.Context, c net.Conn) context.Context {
	ctx = ConnContext(ctx, c)
	h.conns.Store(c, ctx.Value(requestStateKey{}))
	return ctx
}

// ConnContext adds what handlers need to know about c to ctx. It is the ConnContext of an HTTP/2
// server, which cannot use CountMalformedRequests because its requests are concurrent.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(trust.NewContext(ctx, trust.FromConn(c)), requestStateKey{}, &requestState{conn: c})
}

// connState is the server's ConnState hook.
func (h *requestTracker) connState(c net.Conn, state http.ConnState) {
	if metered, ok := c.(interface{ SetHTTPState(http.ConnState) }); ok {
		// The connection needs to know when a request begins, to limit the size of its headers.
		metered.SetHTTPState(state)
	}
	switch state {
	case http.StateIdle:
		if x, ok := h.conns.Load(c); ok {
			request := x.(*requestState)
			*request = requestState{conn: c, written: bytesWritten(c), earlierSimplePushes: request.simplePushes, earlierRequests: request.earlierRequests + 1}
		}
	case http.StateClosed, http.StateHijacked:
		if x, ok := h.conns.LoadAndDelete(c); ok && x.(*requestState).wasRefused(c) {
			h.refused.Inc()
		}
	}
}

// wasRefused reports whether net/http wrote a response without calling a handler.
func (x *requestState) wasRefused(c net.Conn) bool { return !x.handled && bytesWritten(c) > x.written }

// markAuthenticated notes that the sender of r has sent the credential of a backend, or needs none.
// The gateway then protects the connection and its address from the limits for clients.
func markAuthenticated(r *http.Request) {
	if x, ok := r.Context().Value(requestStateKey{}).(*requestState); ok {
		if c, ok := x.conn.(interface{ ProveBackend() }); ok {
			c.ProveBackend()
		}
	}
}

func bytesWritten(c net.Conn) int64 {
	if counting, ok := c.(interface{ Written() int64 }); ok {
		return counting.Written()
	}
	return 0
}

func (h *requestTracker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.Context().Value(requestStateKey{}).(*requestState).handled = true
	h.next.ServeHTTP(w, r)
}
