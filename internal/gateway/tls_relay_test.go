package gateway_test

import (
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"
	"time"

	"gopush/internal/gateway"
)

// overTLS is a pseudo engine that makes the test helpers start a gateway with TLS. Tests then
// connect without TLS to a relay, which splits the TLS records at random.
const overTLS gateway.Engine = 1 << 7

// listenAs starts a listener of the given kind. It also returns the address that a test must
// connect to.
func listenAs(t testing.TB, g *gateway.Gateway, engine gateway.Engine, kind gateway.Kind) (ln *gateway.Listener, addr string) {
	t.Helper()
	var secure *tls.Config
	if engine&overTLS != 0 {
		secure = selfSigned(t)
	}
	ln, err := g.ListenAll(t.Context(), kind, "127.0.0.1:0", secure)
	if err != nil {
		t.Fatal(err)
	}
	if secure == nil {
		return ln, ln.Addr().String()
	}
	return ln, relayTLS(t, ln.Addr().String(), &tls.Config{InsecureSkipVerify: true, ClientSessionCache: tls.NewLRUClientSessionCache(4)})
}

// relayTLS starts a relay that forwards plain connections to addr over TLS, and returns its
// address. The relay runs until the test ends.
func relayTLS(t testing.TB, addr string, secure *tls.Config) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var relays sync.WaitGroup
	relays.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			relays.Go(func() { relay(c.(*net.TCPConn), addr, secure) })
		}
	})
	t.Cleanup(func() {
		ln.Close()
		relays.Wait()
	})
	return ln.Addr().String()
}

// relay copies bytes between c and a TLS connection to addr, until both directions have ended.
func relay(c *net.TCPConn, addr string, secure *tls.Config) {
	defer c.Close()
	c.SetWriteBuffer(16 << 10) // A small buffer keeps unread output pending in the gateway.
	dialer := net.Dialer{Control: gateway.SmallBuffers}
	// Keep the source address, which tests use to tell clients apart.
	if from := c.RemoteAddr().(*net.TCPAddr).IP; from.String() == greedyAddress {
		dialer.LocalAddr = &net.TCPAddr{IP: from}
	}
	socket, err := dialer.Dial("tcp", addr)
	if err != nil {
		return
	}
	defer socket.Close()
	upstream := tls.Client(randomPieceConn{socket}, secure)
	if upstream.Handshake() != nil {
		return
	}
	var back sync.WaitGroup
	back.Go(func() {
		if _, err := io.Copy(c, upstream); err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			c.SetLinger(0)
			socket.Close()
			c.Close()
		}
		c.CloseWrite()
	})
	// The client may never read its remaining output, so stop waiting for it.
	if _, err := io.Copy(upstream, c); err != nil {
		socket.Close()
		c.SetWriteDeadline(time.Now().Add(time.Second))
	}
	upstream.CloseWrite()
	back.Wait()
}

// randomPieceConn is a connection that splits each write into pieces of random size.
type randomPieceConn struct{ net.Conn }

func (c randomPieceConn) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		piece := len(p) - n
		if rand.IntN(2) == 0 {
			piece = 1 + rand.IntN(piece)
		}
		k := 0
		k, err = c.Conn.Write(p[n : n+piece])
		n += k
	}
	return n, err
}
