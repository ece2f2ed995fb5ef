package web

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/trust"
)

// CountMalformedRequests instruments s to count the requests that net/http refuses before any
// handler runs, because their headers are malformed. It must be called before s starts serving. It
// also makes the caller, as classified by the listener, available through trust.FromContext.
//
// The connections of s must have a method Written that returns the number of bytes written. That is
// the only way to notice a response that net/http generates by itself.
func (m *Metrics) CountMalformedRequests(s *http.Server) {
	h := &requestTracker{next: s.Handler, refused: m.refused.WithLabelValues("bad_head")}
	s.Handler, s.ConnContext, s.ConnState = h, h.connContext, h.connState
	// Otherwise net/http would answer "OPTIONS *" without a handler, and that would count as
	// malformed.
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
}

type requestStateKey struct{}

func (h *requestTracker) connContext(ctx context.Context, c net.Conn) context.Context {
	x := &requestState{conn: c}
	h.conns.Store(c, x)
	return context.WithValue(trust.NewContext(ctx, trust.FromConn(c)), requestStateKey{}, x)
}

// connState is the server's ConnState hook.
func (h *requestTracker) connState(c net.Conn, state http.ConnState) {
	if metered, ok := c.(interface{ SetHTTPState(http.ConnState) }); ok {
		metered.SetHTTPState(state) // The connection uses the state to limit the size of headers.
	}
	switch state {
	case http.StateIdle:
		if x, ok := h.conns.Load(c); ok {
			*x.(*requestState) = requestState{conn: c, written: bytesWritten(c)}
		}
	case http.StateClosed, http.StateHijacked:
		if x, ok := h.conns.LoadAndDelete(c); ok && x.(*requestState).wasRefused(c) {
			h.refused.Inc()
		}
	}
}

// wasRefused reports whether net/http wrote a response without calling a handler.
func (x *requestState) wasRefused(c net.Conn) bool { return !x.handled && bytesWritten(c) > x.written }

// markAuthenticated tells the connection of r that its peer has sent a valid credential or needs
// none.
func markAuthenticated(r *http.Request) {
	if x, ok := r.Context().Value(requestStateKey{}).(*requestState); ok {
		if c, ok := x.conn.(interface{ Prove() }); ok {
			c.Prove()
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
