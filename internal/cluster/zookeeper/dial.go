package zookeeper

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"gopush/internal/cluster/registry"
)

// dialer connects the ZooKeeper client to the servers in turn. It resolves host names on every
// dial, not just once. Its exported methods implement zk.HostProvider.
type dialer struct {
	timeout *registry.Timeout
	tls     *tls.Config // nil disables TLS
	health  *registry.Health

	mu         sync.Mutex
	servers    []string
	next       int          // index of the server to try next
	failures   int          // connection attempts since the last established session
	conn       *orderedConn // the most recent connection
	closed     bool         // if true, all further dials fail
	hadSession bool         // a session was established before, so the client may have watches
}

// Init sets the list of servers. The ZooKeeper client shuffles the list, so its order differs from
// process to process.
func (d *dialer) Init(servers []string) error {
	d.servers = servers
	return nil
}

// Len is the number of servers.
func (d *dialer) Len() int { return len(d.servers) }

// Next returns the next server to try, and reports whether all servers have been tried. In that
// case the client pauses for a second.
func (d *dialer) Next() (server string, pause bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	server = d.servers[d.next%len(d.servers)]
	pause = d.failures > 0 && d.failures%len(d.servers) == 0
	d.next++
	d.failures++ // The attempt counts as failed until Connected is called.
	return server, pause
}

// Connected is called when a session is established. After a reconnect, the client sets its watches
// again, and the server's replies must wait for that; see orderedConn.
func (d *dialer) Connected() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failures = 0
	if d.hadSession {
		d.conn.expectWatches()
	}
	d.hadSession = true
}

// resetFailures keeps the client from pausing before its next attempt.
func (d *dialer) resetFailures() {
	d.mu.Lock()
	d.failures = 0
	d.mu.Unlock()
}

// dial connects to a server. It gives up after a third of the session timeout; see sessionConn.
func (d *dialer) dial(network, addr string, timeout time.Duration) (net.Conn, error) {
	netDialer := &net.Dialer{Timeout: min(timeout, max(d.timeout.Get()/3, minSessionSetupTimeout))}
	var conn net.Conn
	var err error
	if d.tls != nil {
		conn, err = tls.DialWithDialer(netDialer, network, addr, d.tls)
	} else {
		conn, err = netDialer.Dial(network, addr)
	}
	if err != nil {
		d.health.MarkDown(err)
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		conn.Close()
		return nil, errors.New("the registry is closed")
	}
	d.conn = newOrderedConn(d.wrapConn(conn))
	return d.conn, nil
}

// stopDialing makes all further dials fail.
func (d *dialer) stopDialing() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
}

func (d *dialer) isClosed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.closed
}

// closeConn closes the current connection and makes all further dials fail, which ends the client's
// pending requests.
func (d *dialer) closeConn() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	if d.conn != nil {
		d.conn.Close()
	}
}

// debugLogger logs the ZooKeeper client's output at debug level.
type debugLogger struct{ log *slog.Logger }

// Printf logs a line of the client.
func (q debugLogger) Printf(format string, args ...any) {
	q.log.Debug("ZooKeeper client", "says", fmt.Sprintf(format, args...))
}
