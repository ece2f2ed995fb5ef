package gateway

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"gopush/internal/base/fair"
	"gopush/internal/base/trust"
	"gopush/internal/gateway/tlsconn"
)

// httpConn is a connection that a loop has handed over to net/http.
type httpConn struct {
	prefixedConn
	g      *Gateway
	origin origin // counts towards the limits of its address until the connection is closed
	caller trust.Caller
	// isCounted is the initial value of origin.counted, which Close changes.
	isCounted bool
	kind      Kind
	socket    net.Conn // the connection below TLS
	closeOnce sync.Once
	isClosed  atomic.Bool
	headers   headerMeter

	subscribers atomic.Int32 // HTTP/2 streams that are connections of a loop

	mu    sync.Mutex
	entry *evictionEntry // entry in limiter.Unproven; guarded by mu

	written atomic.Int64 // number of bytes written since the handover
	isPaced atomic.Bool  // a write waits for the socketBudget
}

func (c *httpConn) Write(p []byte) (int, error) {
	if len(p) > longReply {
		defer c.countUnsent(len(p))()
	}
	n, err := c.g.sockets.WriteHTTP(c, p)
	c.written.Add(int64(n))
	return n, err
}

// Written returns the number of bytes written since the connection was handed over to net/http.
func (c *httpConn) Written() int64 { return c.written.Load() }

// Close closes the connection and only then stops counting it as open. Sending the TLS close alert
// may block, and the descriptor is in use until then.
func (c *httpConn) Close() (err error) {
	c.closeOnce.Do(func() {
		c.abandon(false)
		err = c.Conn.Close()
		c.g.sockets.RemoveHTTP(c)
		c.g.limiter.Release(&c.origin)
		c.isClosed.Store(true)
		c.Prove()
	})
	return err
}

// closeFor evicts c, and counts and logs the reason.
func (c *httpConn) closeFor(why Reason) {
	if c.evict() {
		c.g.Stats.Closed[why].Add(1)
		c.g.refusals.Log(why, c.RemoteAddr().String())
	}
}

// httpConnKey is the key of the *httpConn in the context of a request.
type httpConnKey struct{}

// ConfigureServer prepares s for the connections of ln. It sets Request.TLS, which net/http cannot
// do because the gateway makes the handshake. s must have a Handler and a ConnContext.
func (ln *Listener) ConfigureServer(s *http.Server) {
	next, connContext := s.Handler, s.ConnContext
	s.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		if h2, ok := c.(*http2Conn); ok {
			c = h2.httpConn
		}
		return context.WithValue(connContext(ctx, c), httpConnKey{}, c)
	}
	if ln.tls == nil {
		return
	}
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if conn, ok := r.Context().Value(httpConnKey{}).(*httpConn).Conn.(*tls.Conn); ok {
			r.TLS = new(conn.ConnectionState())
		}
		next.ServeHTTP(w, r)
	})
}

// Caller returns the listener's trust information about the peer. See trust.FromConn.
func (c *httpConn) Caller() trust.Caller { return c.caller }

// RemoteAddr returns the address that the connection comes from.
func (c *httpConn) RemoteAddr() net.Addr { return c.origin.remote(c.Conn) }

// HandOver gives c's socket to net/http, together with the input that has been read but not
// consumed.
func (st *setup) HandOver(l *loop, c *conn, unread []byte) {
	ln, client := l.listenerOf(c), l.peers.Address(l, c)
	if nc, o, from := st.detach(l, c); nc != nil {
		l.g.Stats.HandedToHTTP.Add(1)
		l.g.limiter.Unproven.remove(o.entry)
		o.entry, o.client = nil, client
		h := &httpConn{prefixedConn: prefixedConn{nc, bytes.Clone(unread)}, g: l.g, kind: ln.kind, origin: o, isCounted: o.counted, caller: from, socket: tlsconn.Socket(nc)}
		l.g.sockets.AddHTTP(h)
		h.addUnproven()
		h.limitTrial()
		if ln.isHTTP2(unread) {
			ln.http2.Load().enqueue(newHTTP2Conn(h))
			return
		}
		ln.enqueue(h)
	}
}

// detach takes c's socket out of the loop. It returns a nil connection if the socket has failed.
// The returned origin still counts towards the limits of its address. Every socket that leaves a
// loop must go through detach, so that its new owner always gets the trust information about the
// client.
func (st *setup) detach(l *loop, c *conn) (net.Conn, origin, trust.Caller) {
	l.sender.FlushConn(l, c)
	if c.hasEnded() {
		return nil, origin{}, trust.Caller{}
	}
	from := l.peers.Caller(l, c)
	nc, err := l.engine(c).detach(l, c)
	if err == nil && c.flags&isEncrypted != 0 {
		nc = c.aux.tls.Detach(nc, c.out.concat())
		c.aux.tls = nil
		c.flags &^= isEncrypted
	}
	o := l.peers.TakeOrigin(c)
	c.flags |= detached
	l.markEnded(c)
	if err != nil {
		l.g.limiter.Drop(&o, Failed)
		return nil, origin{}, trust.Caller{}
	}
	return nc, o, from
}

// WithWebSockets returns a handler that serves the handshakes for the paths of ServeWebSocketIf, as
// the result of WebSocket does for one path. It passes all other requests to next.
func (ln *Listener) WithWebSockets(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler := next
		if r.Method == http.MethodGet && strings.EqualFold(r.Header.Get("Upgrade"), "websocket") && ln.webSocketAt(r.URL.Path).match != nil {
			handler = ln.WebSocket(r.URL.Path)
		}
		handler.ServeHTTP(w, r)
	})
}

// WebSocket returns a handler for WebSocket handshakes to the given URL path. The handler moves the
// connection from net/http back to a loop. A handshake reaches net/http if the client sent other
// HTTP requests on the same connection first.
func (ln *Listener) WebSocket(path string) http.Handler {
	g := ln.g
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := ln.webSocketAt(path).protocol
		if refused := g.checkReserve(r); refused != nil {
			g.refuseRequest(w, r, refused)
			return
		}
		if retry, why := g.admission.Refuses(fair.AddressOf(requestPeer(r))); why != 0 {
			g.refuseRequest(w, r, retryLater(retry, why))
			return
		}
		reply, deflate, refused := g.cfg.acceptWebSocket(r, p, func() trust.Caller { return trust.FromContext(r.Context()) })
		if refused != nil {
			g.refuseRequest(w, r, refused)
			return
		}
		o, refused := g.limiter.ForwardedFor(r, requestPeer(r))
		if refused != nil {
			g.refuseRequest(w, r, refused)
			return
		}
		// Copy the request, because net/http owns r again when the handler returns.
		handshake := r.Clone(context.Background())
		if err := ln.moveToLoop(w, o, func(l *loop, c *conn) { l.setup.openWebSocket(l, c, p, reply, deflate, handshake) }); err != nil {
			g.limiter.Uncount(&o)
			g.cfg.Log.Debug("handshake not taken over", "peer", r.RemoteAddr, "key", r.URL.Query().Get("key"), "err", err)
		}
	})
}

// refuseRequest answers a handshake that net/http has read and that cannot be accepted.
func (g *Gateway) refuseRequest(w http.ResponseWriter, r *http.Request, refused *Refusal) {
	answer, why := refused.answer(), refused.why
	g.Stats.Closed[why].Add(1)
	g.refusals.LogRequest(why, r.RemoteAddr, r)
	g.cfg.Log.Debug("connection closed", "reason", why.String(), "peer", r.RemoteAddr, "key", r.URL.Query().Get("key"))
	if answer.Status == http.StatusUpgradeRequired {
		w.Header().Set("Sec-WebSocket-Version", "13")
	}
	if answer.RetryAfter > 0 {
		w.Header().Set("Retry-After", answer.RetryAfterSeconds())
	}
	w.Header().Set("Connection", "close")
	http.Error(w, answer.Reason, answer.Status)
}

// requestPeer returns the remote address of r. The result is invalid if the address is not known.
func requestPeer(r *http.Request) netip.Addr {
	a, _ := netip.ParseAddrPort(r.RemoteAddr)
	return unmapped(a).Addr()
}

// moveToLoop hijacks the connection from net/http, moves it to a loop, and calls the function
// "begin" on that loop. If o is not zero, o replaces the origin of the connection.
func (ln *Listener) moveToLoop(w http.ResponseWriter, o origin, begin func(*loop, *conn)) error {
	hijacker, ok := w.(http.Hijacker)
	if !ok {
		return errors.ErrUnsupported
	}
	nc, buffered, err := hijacker.Hijack()
	if err != nil {
		return err
	}
	switch nc := nc.(type) {
	case *http2Stream:
		return ln.adoptStream(nc, o, begin)
	case *inPlaceWriter:
		nc.origin, nc.begin = o, begin
		return nil
	}
	unread, _ := io.ReadAll(io.LimitReader(buffered.Reader, int64(buffered.Reader.Buffered())))
	if h, ok := nc.(*httpConn); ok {
		taken := false
		h.closeOnce.Do(func() { taken = true })
		if !taken {
			// The connection was already closed to make room for a new connection.
			return net.ErrClosed
		}
		ln.g.sockets.RemoveHTTP(h)
		unread = append(unread, bytes.Clone(h.unread)...)
		nc = h.Conn // The connection still counts as open.
		// The connection need not stay in limiter.Unproven: its client will soon either subscribe
		// or be disconnected.
		h.Prove()
		if o == (origin{}) {
			o = h.origin
		} else {
			ln.g.limiter.Uncount(&h.origin)
		}
	}
	ln.adopt(nc, o, func(l *loop, c *conn) {
		begin(l, c)
		l.input(c, unread)
	})
	return nil
}

// adopt adds nc to a loop and calls the function "begin" on that loop. The connection must already
// be counted as open.
func (ln *Listener) adopt(nc net.Conn, o origin, begin func(*loop, *conn)) {
	g, s := ln.g, tlsconn.Detached(nc)
	if s != nil {
		nc = tlsconn.Socket(nc)
	}
	fd, err := g.takeDescriptor(nc)
	if err != nil {
		nc.Close()
		g.limiter.Drop(&o, Failed)
		return
	}
	g.wg.Add(1)
	g.loops.LeastLoaded().do(func(l *loop) {
		defer g.wg.Done()
		c := l.addSocket(ln, fd, nc)
		if c == nil {
			g.limiter.Uncount(&o)
			return
		}
		l.peers.SetOrigin(c, o)
		if s != nil {
			l.tls.Attach(l, c, s)
		}
		begin(l, c)
		if s != nil {
			l.tls.Decrypt(l, c, nil)
		}
	})
}

// An HTTP connection can change between net/http and an event loop from one request to the next:
//
//	net/http ─> Listener.Subscribe ─> loop ─> Session.AllowHandOver, Step.HandOver ─> net/http
//	net/http ─> Listener.TakeBack ──> loop, which serves simple requests itself

// AllowHandOver lets the protocol of a connection that came from net/http set Step.HandOver. It
// reports whether that is possible. It is not if a proxy has forwarded the request, because the
// connection has the address of that request's client, and the next request may be another
// client's. It is not possible for an HTTP/2 stream either.
func (s Session) AllowHandOver() bool {
	if s.l.peers.IsForwarded(s.c) || s.c.stream() != nil {
		return false
	}
	s.c.flags |= mayHandOver
	return true
}

// TakeBack moves the connection of r from net/http to a loop, where the service with
// Service.Requests reads its next request. The caller must have read the body of r, and must have
// written a complete response with a Content-Length. If the connection cannot be used for another
// request, TakeBack does nothing.
func (ln *Listener) TakeBack(w http.ResponseWriter, r *http.Request) {
	services := ln.allServices()
	at := slices.IndexFunc(services, func(s Service) bool { return s.Requests })
	if at < 0 || r.Close || r.Proto != "HTTP/1.1" || w.Header().Get("Connection") == "close" || http.NewResponseController(w).Flush() != nil {
		return
	}
	// After an error, the connection is closed or stays with net/http. The client has its response.
	_ = ln.moveToLoop(w, origin{}, func(l *loop, c *conn) {
		c.flags |= mayHandOver
		l.requests.SetProtocol(l, c, services[at].Protocol)
		Session{l, c}.SetDue(l.g.cfg.IdleTimeout)
	})
}

// prefixedConn is a connection from which some bytes have already been read. Its Read method
// returns those bytes first.
type prefixedConn struct {
	net.Conn
	unread []byte // owned by the reader
}

// PrefixConn returns a connection whose Read method first returns the bytes in the slice "unread"
// and then reads from conn. PrefixConn takes ownership of the slice.
func PrefixConn(conn net.Conn, unread []byte) net.Conn { return &prefixedConn{conn, unread} }

func (c *prefixedConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	if len(c.unread) == 0 {
		c.unread = nil
	}
	return n, nil
}

// CloseWrite shuts down the writing side of the connection, for a graceful close.
func (c *prefixedConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// forwardedConn is a hijacked connection that a proxy has forwarded.
type forwardedConn struct {
	net.Conn
	origin origin
}

// RemoteAddr returns the address of the client behind the proxy.
func (c *forwardedConn) RemoteAddr() net.Addr { return c.origin.remote(c.Conn) }
