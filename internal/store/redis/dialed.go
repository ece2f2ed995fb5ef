package redis

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// dialed tracks the open connections to Redis. After a failover behind one DNS name or virtual
// address, the old connections lead to a server that is now a replica. It still answers, so the
// client library keeps them. They have to be closed so that new ones reach the new master.
type dialed struct {
	mu      sync.Mutex
	open    map[*dialedConn]struct{}
	dropped time.Time // when drop last closed the connections
}

// dropEvery is the minimum time between two drops, because the DNS name may point to the replica
// for a while longer.
const dropEvery = 250 * time.Millisecond

// dialedConn is a connection that removes itself from dialed when it is closed.
type dialedConn struct {
	net.Conn
	of *dialed
}

// Close implements net.Conn.
func (c *dialedConn) Close() error {
	c.of.mu.Lock()
	delete(c.of.open, c)
	c.of.mu.Unlock()
	return c.Conn.Close()
}

// dial opens and tracks a connection for the client library.
func (d *dialed) dial(ctx context.Context, addr string, dialer *net.Dialer, cfg *tls.Config) (c net.Conn, err error) {
	if cfg == nil {
		c, err = dialer.DialContext(ctx, "tcp", addr)
	} else {
		c, err = (&tls.Dialer{NetDialer: dialer, Config: cfg}).DialContext(ctx, "tcp", addr)
	}
	if err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open == nil {
		d.open = map[*dialedConn]struct{}{}
	}
	tracked := &dialedConn{c, d}
	d.open[tracked] = struct{}{}
	return tracked, nil
}

// drop closes all connections, so that the next calls reconnect. It does nothing if the last drop
// was less than dropEvery ago.
func (d *dialed) drop() {
	d.mu.Lock()
	now := time.Now()
	if now.Sub(d.dropped) < dropEvery {
		d.mu.Unlock()
		return
	}
	d.dropped = now
	old := d.open
	d.open = nil
	d.mu.Unlock()
	for c := range old {
		c.Conn.Close()
	}
}
