package web

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/trust"
)

// CountHeads makes s, before it serves, count as refused what net/http refuses by itself, so
// that no handler sees it: heads that break HTTP. Handlers are told of the caller, as its listener judged it (trust.FromContext). The connections of s must tell by a method
// Written how many bytes they wrote: net/http tells of an answer of its own in no other way.
func (m *Metrics) CountHeads(s *http.Server) {
	h := &heads{next: s.Handler, refused: m.refused.WithLabelValues("bad_head")}
	s.Handler, s.ConnContext, s.ConnState = h, h.open, h.turn
	s.DisableGeneralOptionsHandler = true // it would answer without a handler
}

// heads follows the connections of a server from request to request.
type heads struct {
	next    http.Handler
	refused prometheus.Counter
	conns   sync.Map // net.Conn to *exchange, while net/http has the connection
}

// exchange is the request that a connection is at. Only the connection's goroutine touches it.
type exchange struct {
	conn    net.Conn
	handled bool  // a handler has it
	written int64 // bytes written before it
}

type exchangeKey struct{}

func (h *heads) open(ctx context.Context, c net.Conn) context.Context {
	x := &exchange{conn: c}
	h.conns.Store(c, x)
	return context.WithValue(trust.NewContext(ctx, trust.Of(c)), exchangeKey{}, x)
}

// turn follows c into its next state.
func (h *heads) turn(c net.Conn, state http.ConnState) {
	if metered, ok := c.(interface{ SetHTTPState(http.ConnState) }); ok {
		metered.SetHTTPState(state) // it limits the size of headers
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

// refused reports whether something was answered without a handler.
func (x *exchange) refused(c net.Conn) bool { return !x.handled && written(c) > x.written }

// prove tells the connection of r that its peer has shown a credential, or needs none.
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
