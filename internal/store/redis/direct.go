package redis

import (
	"context"
	"crypto/tls"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/base/pace"
	"gopush/internal/base/quietconn"
)

const (
	// directOpenInterval is the minimum time between two attempts to open the direct connection.
	directOpenInterval = 2 * time.Second
	directBufferBytes  = 32 << 10
)

// A directConn is a connection on which the caller's goroutine writes its commands and reads the
// replies. On the pool's shared connections, a call passes through three further goroutines, and
// waking them takes much of an idle node's time for a push.
//
// The connection is only an optimization. No call waits for it: while it is busy, closed or
// possibly broken, calls use the shared connections. It cannot follow Sentinels or the slots of a
// Redis Cluster, so it is used only with a single server.
type directConn struct {
	pool    *pool
	options rueidis.ClientOption // those of the shared connections
	opens   pace.Throttle
	// isStale means that the pool has connected again, possibly to another server.
	isStale atomic.Bool
	socket  atomic.Pointer[trackedConn] // the connection of client; may be closed without mu

	mu     sync.Mutex     // held during a call and while connecting; calls never wait for it
	client rueidis.Client // nil if there is no connection; guarded by mu
}

// doScripts is like pool.doScripts, but uses the direct connection if it can.
func (d *directConn) doScripts(ctx context.Context, calls []scriptCall, build func(*scriptCall) rueidis.Completed) []rueidis.RedisResult {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline || !d.acquire() {
		return d.pool.doScripts(ctx, calls, build)
	}
	defer d.mu.Unlock()
	// Only closing the socket interrupts the client library while it reads.
	socket := d.socket.Load()
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	results := d.client.DoMulti(context.Background(), buildAll(calls, build)...)
	wasInterrupted := !stop()
	isBroken := slices.ContainsFunc(results, func(r rueidis.RedisResult) bool { return r.NonRedisError() != nil })
	// A server that lacks the script may not be the server of the shared connections.
	if wasInterrupted || isBroken || slices.ContainsFunc(results, isUncached) {
		d.disconnect()
	}
	if wasInterrupted && isBroken {
		return errorResults(len(calls), ctx.Err())
	}
	return results
}

// acquire reports whether the connection is ready for a call. If so, the caller must unlock d.mu.
// If the connection is missing, acquire opens it in the background.
func (d *directConn) acquire() bool {
	if !quietconn.IsSupported || d.pool.Mode() != rueidis.ClientModeStandalone || !d.mu.TryLock() {
		return false
	}
	// Nothing reads the socket between calls. Without this check, a call after the server has
	// closed the connection would have an unknown outcome.
	if d.client != nil && !d.isStale.Load() && quietconn.IsIdle(d.socket.Load().Conn) {
		return true
	}
	d.disconnect()
	d.mu.Unlock()
	if d.opens.Allow(directOpenInterval) {
		d.pool.startGoroutine(d.connect)
	}
	return false
}

// connect opens the connection. It ignores a failure, such as the server's limit on connections.
func (d *directConn) connect() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disconnect()
	d.isStale.Store(false)
	o := d.options
	o.ForceSingleClient = true
	o.AlwaysPipelining = false
	o.PipelineMultiplex = -1 // one connection
	o.BlockingPipeline = -1  // also for the largest calls
	o.RingScaleEachConn = 1
	o.ReadBufferEachConn, o.WriteBufferEachConn = directBufferBytes, directBufferBytes
	// The library must not send pings, because it switches to pipelining for good as soon as two
	// calls overlap. TCP's probes keep the connection alive instead.
	o.Dialer.KeepAlive = -1
	o.Dialer.KeepAliveConfig = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 5}
	o.DialCtxFn = func(ctx context.Context, addr string, dialer *net.Dialer, cfg *tls.Config) (net.Conn, error) {
		c, err := d.pool.conns.dial(ctx, addr, dialer, cfg)
		if err == nil {
			d.socket.Store(c.(*trackedConn))
		}
		return c, err
	}
	var err error
	if d.client, err = rueidis.NewClient(o); err != nil {
		d.disconnect()
	}
}

// disconnect closes the connection, if there is one. The caller holds d.mu.
func (d *directConn) disconnect() {
	if d.client != nil {
		d.closeSocket() // Otherwise the library would wait for the reply to a last ping.
		d.client.Close()
		d.client = nil
	}
}

// closeSocket makes a call in progress fail.
func (d *directConn) closeSocket() {
	if socket := d.socket.Load(); socket != nil {
		socket.Close()
	}
}

// close closes the connection. The pool's goroutines must have ended.
func (d *directConn) close() {
	d.closeSocket()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disconnect()
}
