package web

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/trust"
)

// CountHeads instruments s to count the requests that net/http refuses before any handler runs,
// because their headers are malformed. It must be called before s starts serving. It also makes the
// caller, as classified by the listener, available through trust.FromContext.
//
// The connections of s must have a method Written that returns the number of bytes written. That is
// the only way to notice a response that net/http generates by itself.
func (m *Metrics) CountHeads(s *http.Server) {
	h := &heads{next: s.Handler, refused: m.refused.WithLabelValues("bad_head")}
	s.Handler, s.ConnContext, s.ConnState = h, h.open, h.turn
	s.DisableGeneralOptionsHandler = true // net/http would answer OPTIONS * without a handler.
}

// heads tracks the current request of each connection of a server.
type heads struct {
	next    http.Handler
	refused prometheus.Counter
	conns   sync.Map // maps net.Conn to *exchange while net/http owns the connection
}

// exchange is the current request of a connection. Only the connection's goroutine uses it.
type exchange struct {
	conn    net.Conn
	handled bool  // a handler has received the request
	written int64 // bytes written before this request
}

type exchangeKey struct{}

func (h *heads) open(ctx context.Context, c net.Conn) context.Context {
	x := &exchange{conn: c}
	h.conns.Store(c, x)
	return context.WithValue(trust.NewContext(ctx, trust.Of(c)), exchangeKey{}, x)
}

// turn is the server's ConnState hook.
func (h *heads) turn(c net.Conn, state http.ConnState) {
	if metered, ok := c.(interface{ SetHTTPState(http.ConnState) }); ok {
		metered.SetHTTPState(state) // The connection uses the state to limit the size of headers.
	}
	switch state {
	case http.StateIdle:
		if x, ok := h.conns.Load(c); ok {
			*x.(*exchange) = exchange{conn: c, written: written(c)}
		}
	case http.StateClosed, http.StateHijacked:
		if x, ok := h.conns.LoadAndDelete(c); ok && x.(*exchange).refused(c) {
			h.refused.Inc()
		}
	}
}

// refused reports whether net/http wrote a response without calling a handler.
func (x *exchange) refused(c net.Conn) bool { return !x.handled && written(c) > x.written }

// prove tells the connection of r that its peer has sent a valid credential or needs none.
func prove(r *http.Request) {
	if x, ok := r.Context().Value(exchangeKey{}).(*exchange); ok {
		if c, ok := x.conn.(interface{ Prove() }); ok {
			c.Prove()
		}
	}
}

func written(c net.Conn) int64 {
	if counting, ok := c.(interface{ Written() int64 }); ok {
		return counting.Written()
	}
	return 0
}

func (h *heads) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.Context().Value(exchangeKey{}).(*exchange).handled = true
	h.next.ServeHTTP(w, r)
}
