package redis

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/base/quietconn"
)

// connTracker tracks the open connections to Redis, so that the store can close them all. After a
// failover behind one DNS name or virtual address, the old connections lead to a server that is now
// a replica. That server still answers, so the client library keeps the connections. Only new
// connections reach the new master.
type connTracker struct {
	mu      sync.Mutex
	open    map[*trackedConn]struct{}
	resets  pace.Throttle
	localIP netip.Addr // the result of leaseStore.LocalIP
}

// minResetInterval is the minimum time between two closings of all connections. After a failover,
// the DNS name may still point to the old master for a while, and without this limit every refused
// write would close the connections again.
const minResetInterval = 250 * time.Millisecond

// trackedConn is a connection that removes itself from its connTracker when it is closed.
type trackedConn struct {
	net.Conn
	tracker *connTracker
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.tracker.mu.Lock()
	delete(c.tracker.open, c)
	c.tracker.mu.Unlock()
	return c.Conn.Close()
}

// dial opens and tracks a connection for the client library.
func (d *connTracker) dial(ctx context.Context, addr string, dialer *net.Dialer, cfg *tls.Config) (net.Conn, error) {
	c, err := openConn(ctx, addr, dialer, cfg)
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open == nil {
		d.open = map[*trackedConn]struct{}{}
	}
	if at, err := netip.ParseAddrPort(c.LocalAddr().String()); err == nil && !d.localIP.IsGlobalUnicast() {
		d.localIP = at.Addr()
	}
	tracked := &trackedConn{c, d}
	d.open[tracked] = struct{}{}
	return tracked, nil
}

// openConn connects to addr, with TLS unless cfg is nil. The dialer's timeout includes the
// handshake.
func openConn(ctx context.Context, addr string, dialer *net.Dialer, cfg *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialer.Timeout)
	defer cancel()
	c, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	discardOnClose(c)
	c = quietconn.Wrap(c)
	if cfg == nil {
		return c, nil
	}
	if cfg.ServerName == "" {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(addr)
	}
	encrypted := tls.Client(c, cfg)
	if err := encrypted.HandshakeContext(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return encrypted, nil
}

// discardOnClose makes Close drop the data that the server has not received. Otherwise the system
// keeps sending the commands that the node has given up, and they can arrive long after a network
// fault has ended, for example after a removal that they would undo.
func discardOnClose(c net.Conn) {
	if tcp, ok := c.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // The connection works without this option, too.
	}
}

// reset closes all connections, so that the next calls reconnect. It does nothing if the last reset
// was less than minResetInterval ago.
func (d *connTracker) reset() {
	if !d.resets.Allow(minResetInterval) {
		return
	}
	d.mu.Lock()
	old := d.open
	d.open = nil
	d.mu.Unlock()
	for c := range old {
		c.Conn.Close()
	}
}

func (d *connTracker) lastLocalIP() netip.Addr {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.localIP
}
