package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"slices"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/gateway/tlsconn"
)

// The engine "net" makes a TLS handshake on a goroutine, before a loop gets the connection.

// handshakeTLS reads the PROXY header if there is one, performs the TLS handshake, and then gives
// the connection to a loop. It blocks.
func (ln *Listener) handshakeTLS(ctx context.Context, plain net.Conn, o origin, first state) {
	g := ln.g
	if first == expectsProxyHeader {
		var why Reason
		plain, o, why = ln.readProxyHeader(ctx, plain, o)
		if why != 0 {
			plain.Close()
			g.limiter.Drop(&o, why)
			return
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if o.place == nil {
		defer g.limiter.Unproven.remove(g.limiter.Unproven.add(o.client, func() {
			plain.Close()
			cancel()
			g.limiter.EndEviction()
		}))
	}

	socket := &tlsSocket{Conn: plain}
	nc := tls.Server(socket, ln.tls)
	stop := context.AfterFunc(ctx, func() { plain.Close() })
	why := ln.handshakeInTurn(ctx, nc, o.client, o.remote(plain).String())
	stop()
	if why != 0 {
		nc.Close()
		g.limiter.Drop(&o, why)
		return
	}

	plain.SetDeadline(time.Time{})
	ln.assignNet(nc, o, sniffing)
}

// handshakeInTurn waits for a place in the handshakeQueue, and then performs the handshake of nc.
// It returns the reason for closing nc, or 0. The caller must close the socket when ctx ends.
func (ln *Listener) handshakeInTurn(ctx context.Context, nc *tls.Conn, from fair.Address, peer string) Reason {
	g, socket := ln.g, nc.NetConn().(*tlsSocket)

	// A silent connection must not take a place in the queue.
	err := socket.readClientHello(g.limits.Load().FirstPacketTimeout)
	if err == tlsconn.ErrNotTLS {
		g.reportFailedHandshake(peer, err)
		_, _ = socket.Write(plaintextRefusal(socket.unread[0])) // The connection is closed next.
	}
	if err != nil {
		g.cfg.Log.Debug("connection closed", "reason", HandshakeFailed.String(), "peer", peer, "err", err)
		return HandshakeFailed
	}

	started := make(chan struct{})
	interrupt := func() { socket.SetDeadline(time.Now()) }
	ticket := &handshakeTicket{from: from, evict: interrupt, start: func() {
		interrupt()
		close(started)
	}}
	queue := g.tls.QueueFor(ln.kind, from)
	mayStart := queue.Enter(ticket) || socket.awaitStart(ctx, started)
	defer queue.Leave(ticket)
	if !mayStart {
		return PeerClosed
	}

	socket.SetDeadline(time.Now().Add(g.handshakeTimeout()))
	socket.onWait = func() { queue.MarkAnswered(ticket) }
	err = nc.Handshake()
	socket.onWait = nil
	if err != nil {
		g.reportFailedHandshake(peer, err)
		return HandshakeFailed
	}

	g.Stats.countHandshake(nc)
	if isChallenge(nc) {
		return PeerClosed
	}
	return 0
}

// tlsSocket is the connection below TLS with the engine "net".
type tlsSocket struct {
	prefixedConn
	limit  tlsconn.RecordLimit
	onWait func() // called before the handshake waits; nil after the handshake
}

// readClientHello buffers the client's first message.
func (s *tlsSocket) readClientHello(timeout time.Duration) error {
	s.SetReadDeadline(time.Now().Add(timeout))
	defer s.SetReadDeadline(time.Time{})
	for {
		if err := s.readAhead(); err != nil {
			return err
		}
		isWhole, err := tlsconn.HasClientHello(s.unread)
		if isWhole || err != nil {
			s.limit = tlsconn.ParseRecordLimit(s.unread)
			return err
		}
	}
}

// awaitStart waits until the channel is closed, and reports whether the client is still connected.
// The goroutine that closes the channel must first interrupt the socket with a deadline.
func (s *tlsSocket) awaitStart(ctx context.Context, started <-chan struct{}) bool {
	var err error
	for err == nil && len(s.unread) < maxQueuedInput {
		err = s.readAhead()
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}

	select {
	case <-started:
		return true
	case <-ctx.Done():
		return false
	}
}

// readAhead reads once, and keeps the input for Read.
func (s *tlsSocket) readAhead() error {
	b := s.unread
	if len(b) == cap(b) {
		b = slices.Grow(b, 2<<10) // This is enough for the usual ClientHello.
	}
	n, err := s.Conn.Read(b[len(b):cap(b)])
	s.unread = b[:len(b)+n]
	return err
}

func (s *tlsSocket) Read(p []byte) (int, error) {
	if s.onWait != nil && len(s.unread) == 0 {
		s.onWait()
	}
	return s.prefixedConn.Read(p)
}

// Yield lets further handshakes start. A callback of tls.Config that may block finds this method in
// ClientHelloInfo.Conn.
func (s *tlsSocket) Yield() (resume func()) {
	s.onWait()
	return func() {}
}

// RecordLimit returns the client's limit, for tlsconn.Writer.
func (s *tlsSocket) RecordLimit() tlsconn.RecordLimit { return s.limit }
