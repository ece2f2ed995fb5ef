package gateway

import (
	"context"
	"crypto/tls"
	"sync/atomic"
)

// Stats holds the counters of a gateway. The loops write them, and any goroutine may read them.
type Stats struct {
	Accepted          atomic.Int64 // connections accepted
	AdmissionWaits    atomic.Int64 // new connections that waited because max_joining was reached
	AcceptFailed      atomic.Int64 // accepts that failed for lack of descriptors or memory
	HandedToHTTP      atomic.Int64 // connections that turned out to speak plain HTTP
	HandedToLinks     atomic.Int64 // connections that turned out to be links of other nodes
	HandedToRPC       atomic.Int64 // connections that turned out to speak net/rpc
	Subscribed        atomic.Int64 // connections that became subscribers
	Drained           atomic.Int64 // connections that a drain disconnected
	Heartbeats        atomic.Int64 // heartbeats answered
	Delivered         atomic.Int64 // live messages written to or queued for connections
	Resent            atomic.Int64 // missed messages written to or queued for connections
	Resumes           atomic.Int64 // catch-ups that have begun
	Gaps              atomic.Int64 // gap notices, including those in the answers to subscriptions
	DroppedSlow       atomic.Int64 // messages skipped for slow connections
	SwitchedToCatchUp atomic.Int64 // times that a slow connection switched to catch-up
	DroppedLive       atomic.Int64 // unstored messages dropped for connections during catch-up

	PushRequests atomic.Int64 // requests over HTTP that loops served themselves

	Blocked atomic.Int64 // current number of connections in a blocking read

	WaitingForMemory  atomic.Int64 // current number of catch-ups that wait for memory
	Handshakes        atomic.Int64 // successful TLS handshakes
	HandshakesResumed atomic.Int64 // successful TLS handshakes that resumed a session

	Rings atomic.Int64 // loops that send through an io_uring now

	Closed [numReasons]atomic.Int64

	Latencies Latencies
}

// Clients returns the number of connections that the event loops serve. That excludes links of
// other nodes and connections of net/http, such as an operator's web page.
func (g *Gateway) Clients() int64 {
	return g.loops.Sum(func(l *loop) int64 { return l.load.Load() })
}

// NumPublicClients returns the number of open connections that the event loops serve for public
// listeners. It visits every connection, and fails only if ctx ends first.
func (g *Gateway) NumPublicClients(ctx context.Context) (int64, error) {
	sum := g.loops.Count(ctx, func(_ *loop, c *conn) (n, work int) {
		if c.state == open && c.kind() == Public {
			return 1, 0
		}
		return 0, 0
	})
	return int64(sum), ctx.Err()
}

// MemoryUsed returns the bytes of memory that all connections use.
func (g *Gateway) MemoryUsed() int64 { return g.memory.Used() }

// MaxMemory returns how many bytes of memory all connections together may use.
func (g *Gateway) MaxMemory() int64 { return g.memory.Limit() }

// NumUsingMemory returns how many connections use memory, mostly because their clients do not read
// fast enough. It blocks until the event loops answer or ctx ends.
func (g *Gateway) NumUsingMemory(ctx context.Context) int {
	sum := 0
	for _, l := range g.loops {
		n, _ := askLoop(ctx, l, func(l *loop, found chan<- int) {
			found <- l.memory.Ledger.Len()
		})
		sum += n
	}
	return sum
}

func (s *Stats) countHandshake(conn *tls.Conn) {
	s.Handshakes.Add(1)
	if conn.ConnectionState().DidResume {
		s.HandshakesResumed.Add(1)
	}
}
