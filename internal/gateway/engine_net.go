package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/wire/proxy"
)

// The net.Conn engine is for systems without epoll. For each connection, one goroutine reads and
// passes the data to the loop, one piece at a time. A second goroutine runs while there is output
// to write. Both end when the connection is closed.

const (
	netReadBuffer = 4 << 10 // bytes that the reader of a connection reads at a time
	// netWriteSize is how many bytes a writer goroutine writes before it reports to the loop.
	netWriteSize = 256 << 10
)

// acceptRetry is the pause after a failed accept. It avoids a busy loop while the listener keeps
// running.
const acceptRetry = 100 * time.Millisecond

// netConn implements engine for a single connection.
type netConn struct {
	nc net.Conn
	id id // set by addNet before the reader starts, never changed
	// processed tells the reader goroutine that the loop has handled the data that was read. The
	// value true tells the goroutine to exit.
	processed chan bool
	blocked   bool // the reader is blocked because reading is paused; owned by the loop
	writing   bool // a writer goroutine is running; owned by the loop
	ended     bool // nc has been closed or handed over; owned by the loop
}

// listenNet accepts connections from the socket until the returned function is called.
func (g *Gateway) listenNet(ln *Listener, socket net.Listener, tlsConfig *tls.Config) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	g.wg.Go(func() { g.acceptNet(ctx, ln, socket, tlsConfig) })
	return func() {
		cancel()
		socket.Close()
	}
}

func (g *Gateway) acceptNet(ctx context.Context, ln *Listener, socket net.Listener, tlsConfig *tls.Config) {
	for {
		if !g.awaitAccept(ctx) {
			return
		}
		nc, err := socket.Accept()
		switch {
		case ctx.Err() != nil:
			if err == nil {
				nc.Close()
			}
			return
		case err != nil:
			g.reportAcceptFailure(err)
			select {
			case <-ctx.Done():
			case <-time.After(acceptRetry):
			}
		default:
			setUserTimeoutNet(nc)
			g.admitNet(ctx, ln, nc, tlsConfig)
		}
	}
}

// admitNet gives an accepted connection to a loop if the limits allow it. With TLS, it does so
// after the handshake.
func (g *Gateway) admitNet(ctx context.Context, ln *Listener, nc net.Conn, tlsConfig *tls.Config) {
	o, first, ok := g.admitAccepted(ln.kind, remoteAddrPort(nc))
	switch {
	case !ok:
		nc.Close()
	case tlsConfig != nil:
		g.wg.Go(func() { g.handshakeTLS(ctx, ln, nc, tlsConfig, o, first) })
	default:
		g.adoptNew(ln, nc, o, first)
	}
}

// remoteAddrPort returns the address of nc's peer. The result is invalid if nc is not a TCP
// connection.
func remoteAddrPort(nc net.Conn) netip.AddrPort {
	tcp, ok := nc.RemoteAddr().(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	return unmapped(tcp.AddrPort())
}

// handshakeTLS reads the PROXY header if there is one, performs the TLS handshake, and then gives
// the connection to a loop. It blocks.
func (g *Gateway) handshakeTLS(ctx context.Context, ln *Listener, plain net.Conn, tlsConfig *tls.Config, o origin, first state) {
	ctx, cancel := context.WithTimeout(ctx, g.limits.Load().FirstPacketTimeout)
	defer cancel()
	if first == expectsProxyHeader {
		var why Reason
		if plain, o, why = g.readProxyHeader(ctx, ln.kind, plain); why != 0 {
			g.closeUnassigned(plain, &o, why)
			return
		}
	}
	closeConn := func() { plain.Close() }
	defer g.activeHandshakes[ln.kind].remove(g.activeHandshakes[ln.kind].add(o.client, closeConn))
	defer g.unproven.remove(g.unproven.add(o.client, func() {
		closeConn()
		g.evicting.Add(-1)
	}))
	nc := tls.Server(plain, tlsConfig)
	if err := nc.HandshakeContext(ctx); err != nil {
		g.cfg.Log.Debug("TLS handshake failed", "peer", o.remote(plain), "err", err)
		refusePlaintextNet(err)
		g.closeUnassigned(nc, &o, HandshakeFailed)
		return
	}
	g.countHandshake(nc)
	g.adoptNew(ln, nc, o, sniffing)
}

// closeUnassigned closes a connection that does not belong to a loop yet.
func (g *Gateway) closeUnassigned(nc net.Conn, o *origin, why Reason) {
	nc.Close()
	g.open.Add(-1)
	g.Stats.Closed[why].Add(1)
	g.uncount(o)
}

// readProxyHeader reads the PROXY header that a trusted proxy may send first. The returned
// connection continues after the header.
func (g *Gateway) readProxyHeader(ctx context.Context, kind Kind, nc net.Conn) (_ net.Conn, o origin, why Reason) {
	defer context.AfterFunc(ctx, func() { nc.SetReadDeadline(time.Now()) })()
	var b []byte
	for {
		b = slices.Grow(b, netReadBuffer)
		n, err := nc.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if n == 0 && err != nil {
			return nc, o, FirstPacketTimeout
		}
		h, err := proxy.Parse(b)
		switch {
		case err == proxy.ErrNone && !g.limits.Load().RequireProxyHeader:
		case err != nil:
			return nc, o, BadProxyHeader
		case h.Size == 0:
			continue
		default:
			o, why = g.originOf(kind, &h)
		}
		return PrefixConn(nc, b[h.Size:]), o, why
	}
}

// adoptNew adds nc, with origin o, to the loop with the fewest connections. The argument "first" is
// the connection's initial state.
func (g *Gateway) adoptNew(ln *Listener, nc net.Conn, o origin, first state) {
	g.assigning.Add(1)
	g.wg.Add(1)
	g.leastLoadedLoop().do(func(l *loop) {
		defer g.wg.Done()
		defer g.assigning.Add(-1)
		if c := l.addNet(ln, nc); c != nil {
			if c.state = first; first == sniffing {
				c.state = ln.initialState()
			}
			l.peers.AddUnproven(l, c, &o)
			l.peers.SetOrigin(c, o)
		} else {
			g.uncount(&o)
		}
	})
}

// awaitAccept waits until another connection may be accepted. It returns false if ctx ends first.
func (g *Gateway) awaitAccept(ctx context.Context) bool {
	for !g.mayAccept() {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(acceptPause):
		}
	}
	return true
}

// reportAcceptFailure counts an accept that failed and logs it at most once a second.
func (g *Gateway) reportAcceptFailure(err error) {
	g.Stats.AcceptFailed.Add(1)
	if g.acceptFailures.isDue() {
		g.cfg.Log.Error("accept failed: connections wait until it works; raise the descriptor limit or lower max_connections",
			"err", err, "failed", g.Stats.AcceptFailed.Load(), "open", g.open.Load())
	}
}

// addNet adds nc to l as a connection and starts its reader. It returns nil if the loop is closed.
func (l *loop) addNet(from *Listener, nc net.Conn) *conn {
	c := l.add(from, -1)
	n := &netConn{nc: nc, id: c.id, processed: make(chan bool, 1)}
	c.ensureAux().net = n
	l.g.wg.Add(1) // Done is called when nc is closed or handed over.
	if l.closed {
		l.close(c, Shutdown)
		return nil
	}
	l.g.wg.Go(func() { n.serve(l) })
	return c
}

// serve reads from the connection and passes the data to the loop, until the connection ends or is
// handed over.
func (n *netConn) serve(l *loop) {
	buf := make([]byte, netReadBuffer)
	for {
		k, err := n.nc.Read(buf)
		l.do(func(l *loop) {
			l.handleNetRead(n, buf[:k], err)
			n.continueReader(l)
		})
		if ended := <-n.processed; ended || err != nil {
			return
		}
	}
}

// continueReader lets the connection's reader goroutine read again, unless reading is paused.
func (n *netConn) continueReader(l *loop) {
	c := l.find(n.id)
	if n.blocked = !n.ended && c != nil && c.flags&paused != 0; !n.blocked {
		n.processed <- n.ended
	}
}

func (n *netConn) updateReading(c *conn) {
	if n.blocked && c.flags&paused == 0 {
		n.unblockReader()
	}
}

// unblockReader wakes the reader goroutine if it is waiting because reading was paused.
func (n *netConn) unblockReader() {
	if n.blocked {
		n.blocked = false
		n.processed <- n.ended
	}
}

func (l *loop) handleNetRead(n *netConn, data []byte, err error) {
	c := l.find(n.id)
	if n.ended || c == nil {
		n.ended = true
		return
	}
	switch {
	case len(data) == 0:
	case c.state == lingering:
		l.extendLinger(c)
	default:
		if l.input(c, data); n.ended {
			return
		}
	}
	switch {
	case err == nil:
	// The peer has closed its side, but a goroutine is still writing the last output. When that
	// goroutine is done, loop.linger continues closing c.
	case readReason(err) == PeerClosed && c.state == flushing:
	case readReason(err) == PeerClosed:
		l.requests.EndInput(l, c)
	default:
		l.close(c, Failed)
	}
}

func readReason(err error) Reason {
	if errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) {
		return PeerClosed
	}
	return Failed
}

// flush starts a goroutine that writes part of c.out, unless one is already running. Like bytes in
// the kernel's buffer, the bytes given to that goroutine no longer count as pending.
func (n *netConn) flush(l *loop, c *conn) {
	if n.writing {
		return
	}
	n.writing = true
	bufs := c.out.takeForWriter(netWriteSize)
	l.g.wg.Go(func() {
		k, err := bufs.WriteTo(n.nc)
		l.do(func(l *loop) { l.handleNetWrite(n, int(k), err) })
	})
}

func (l *loop) handleNetWrite(n *netConn, k int, err error) {
	n.writing = false
	c := l.find(n.id)
	if c == nil || n.ended {
		return
	}
	if l.sender.HandleWritten(l, c, k, err); !n.ended && c.out != nil {
		n.flush(l, c)
	}
}

// shutdown closes the writing side of the connection. Like netConn.close, it uses another
// goroutine, because sending the TLS close alert may block.
func (n *netConn) shutdown(l *loop, _ *conn) {
	if half, ok := n.nc.(interface{ CloseWrite() error }); ok {
		l.g.wg.Go(func() { half.CloseWrite() })
	}
}

func (n *netConn) close(l *loop, _ *conn) {
	n.ended = true
	n.unblockReader()
	go func() {
		defer l.g.wg.Done()
		n.nc.Close()
	}()
}

// detach gives up the connection without closing it. It must be called while the reader goroutine
// waits for the loop. The reader then exits without reading again.
func (n *netConn) detach(l *loop, _ *conn) (net.Conn, error) {
	n.ended = true
	n.unblockReader()
	l.g.wg.Done()
	return n.nc, nil
}

// keepAlive does nothing, because package net enables keep-alive by default.
func (n *netConn) keepAlive(*conn) {}

func (n *netConn) unacknowledged(*conn) int { return -1 }

func (n *netConn) peerAddr(*conn) netip.AddrPort {
	// Parse the text, because the address may be an unknownAddr instead of a *net.TCPAddr.
	a, _ := netip.ParseAddrPort(n.nc.RemoteAddr().String())
	return a
}
