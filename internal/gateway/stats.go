package gateway

import (
	"context"
	"sync/atomic"
)

// Stats holds the counters of a gateway. The loops write them, and any goroutine may read them.
type Stats struct {
	Accepted      atomic.Int64 // connections
	JoinsWaited   atomic.Int64 // new connections that waited because max_joining was reached
	AcceptFailed  atomic.Int64 // accepts that failed for lack of descriptors or memory
	HandedToHTTP  atomic.Int64 // connections that turned out to speak plain HTTP
	HandedToLinks atomic.Int64 // connections that turned out to be links of other nodes
	HandedToRPC   atomic.Int64 // connections that turned out to speak net/rpc
	Subscribed    atomic.Int64 // connections that became subscribers
	Told          atomic.Int64 // connections that a drain disconnected
	Heartbeats    atomic.Int64 // heartbeats answered
	Delivered     atomic.Int64 // live messages written to or queued for connections
	Resent        atomic.Int64 // missed messages written to or queued for connections
	DroppedSlow   atomic.Int64 // unstored messages dropped for slow connections
	FellBehind    atomic.Int64 // times that a slow connection switched to catch-up
	DroppedLive   atomic.Int64 // unstored messages dropped for connections during catch-up

	PushRequests atomic.Int64 // requests over HTTP that loops served themselves

	Blocked atomic.Int64 // current number of connections in a blocking read

	Hungry            atomic.Int64 // current number of catch-ups that wait for memory
	Handshakes        atomic.Int64 // successful TLS handshakes
	HandshakesResumed atomic.Int64 // successful TLS handshakes that resumed a session

	Rings atomic.Int64 // loops that send through an io_uring now

	Closed [numReasons]atomic.Int64

	Latencies Latencies
}

// Clients returns the number of connections that the event loops serve. That excludes links of
// other nodes and connections of net/http, such as an operator's web page.
func (g *Gateway) Clients() (sum int64) {
	for _, l := range g.loops {
		sum += l.load.Load()
	}
	return sum
}

// MaxMemory returns how many bytes of memory all connections together may use.
func (g *Gateway) MaxMemory() int64 { return g.maxMemory() }

// Waiting returns how many connections use memory, mostly because their clients do not read fast
// enough. It blocks until the event loops answer or ctx ends.
func (g *Gateway) Waiting(ctx context.Context) int {
	sum := 0
	for _, l := range g.loops {
		n, _ := ask(ctx, l, func(l *loop, found chan<- int) {
			found <- l.scales.Len()
		})
		sum += n
	}
	return sum
}

// Reason is why a connection was closed or refused. Each has its own label in the metrics.
type Reason uint8

const (
	PeerClosed         Reason = iota + 1 // the peer closed or half-closed
	Failed                               // reading or writing failed: reset, unreachable
	Slow                                 // max_pending_bytes or max_pending_messages exceeded
	Memory                               // max_memory_bytes exceeded; this connection used the most
	HeartbeatTimeout                     // silent for heartbeat + 5 s
	FirstPacketTimeout                   // no whole first command within first_packet_timeout
	BadCommand                           // malformed or unknown command, bad argument
	BadHandshake                         // WebSocket handshake refused
	BadFrame                             // WebSocket protocol error
	BadHeartbeat                         // something other than a heartbeat from a subscriber
	TooLong                              // input exceeded max_command_bytes or max_head_bytes
	OriginRefused                        // the origin is not in allowed_origins
	TokenRefused                         // token wrong, empty or expired
	KeyUnknown                           // tokens are required and the key has none
	SubscriberLimit                      // max_subscribers_per_key
	WrongNode                            // another node owns the key, and relay = off
	AuthFailed                           // the token check failed, or too many are queued
	ResumeFailed                         // the missed messages could not be read
	MaxConnections                       // max_connections
	AddressLimit                         // max_connections_per_address
	AddressRate                          // max_handshakes_per_address
	BadProxyHeader                       // missing or bad client address from a trusted proxy
	HandshakeFailed                      // the TLS handshake failed
	Kicked                               // closed on request, or its token or API key was revoked
	Draining                             // disconnected or rejected because the node is draining
	Busy                                 // max_joining is reached, and the wait would be too long
	Shutdown                             // the node stops
	HTTPTimeout                          // an HTTP publisher sent no complete request in time
	CommandTimeout                       // a Redis command or authentication came too late
	Lingered                             // while closing, the peer did not read in time
	numReasons
)

var reasonNames = [numReasons]string{
	PeerClosed: "peer_closed", Failed: "failed", Slow: "slow", Memory: "max_memory", HeartbeatTimeout: "heartbeat_timeout",
	FirstPacketTimeout: "first_packet_timeout", BadCommand: "bad_command", BadHandshake: "bad_handshake",
	BadFrame: "bad_frame", BadHeartbeat: "bad_heartbeat", TooLong: "too_long", OriginRefused: "origin_refused",
	TokenRefused: "token_refused", KeyUnknown: "key_unknown", SubscriberLimit: "max_subscribers_per_key",
	WrongNode: "wrong_node", AuthFailed: "auth_failed", ResumeFailed: "resume_failed", MaxConnections: "max_connections",
	AddressLimit: "max_connections_per_address", AddressRate: "max_handshakes_per_address", BadProxyHeader: "bad_proxy_header",
	HandshakeFailed: "tls_handshake_failed", Kicked: "kicked", Draining: "draining", Busy: "busy", Shutdown: "shutdown", HTTPTimeout: "http_timeout", CommandTimeout: "command_timeout", Lingered: "lingered",
}

func (r Reason) String() string { return reasonNames[r] }

// Reasons returns all reasons, for metrics.
func Reasons() []Reason {
	all := make([]Reason, 0, numReasons-1)
	for r := Reason(1); r < numReasons; r++ {
		all = append(all, r)
	}
	return all
}
