package gateway

// Reason is why a connection was closed or refused. Each has its own label in the metrics.
type Reason uint8

const (
	PeerClosed Reason = iota + 1 // the peer closed or half-closed
	Failed                       // reading or writing failed, for example after a reset
	Slow                         // max_pending_bytes or max_pending_messages exceeded
	Memory                       // max_memory_bytes or Limits.MaxSocketMemory exceeded
	// the client was silent for its heartbeat interval plus 5 seconds
	HeartbeatTimeout
	// the first command did not arrive completely within first_packet_timeout
	FirstPacketTimeout
	BadCommand      // malformed or unknown command, bad argument
	BadHandshake    // WebSocket handshake refused
	BadFrame        // WebSocket protocol error
	BadHeartbeat    // a subscriber sent something other than a heartbeat
	TooLong         // input exceeded max_command_bytes or max_head_bytes
	OriginRefused   // the origin is not in allowed_origins
	TokenRefused    // token wrong, empty or expired
	KeyUnknown      // tokens are required, and no token exists for the key
	SubscriberLimit // the key already has max_subscribers_per_key subscribers
	WrongNode       // another node owns the key, and relay = off
	// the token could not be checked, or too many checks are queued
	AuthFailed
	ResumeFailed   // the missed messages could not be read
	MaxConnections // the node has reached max_connections
	// the client's address has reached max_connections_per_address
	AddressLimit
	AddressRate     // the client's address has reached max_handshakes_per_address
	BadProxyHeader  // missing or bad client address from a trusted proxy
	HandshakeFailed // the TLS handshake failed
	// an operator closed the connection, or its token or API key was revoked
	Kicked
	Draining       // disconnected or rejected because the node is draining
	Busy           // max_joining is reached, and the wait would be too long
	Shutdown       // the node stops
	HTTPTimeout    // an HTTP publisher sent no complete request in time
	CommandTimeout // a Redis command or authentication came too late
	Lingered       // while closing, the peer did not read in time
	// a backend disconnected the client's user, or revoked the user's tokens; the client should not
	// reconnect
	Disconnected
	UserLimit // the client's user has reached max_connections_per_user
	// a stored message cannot be delivered in order; the client should resume
	MissedMessage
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
	Disconnected: "disconnected", UserLimit: "max_connections_per_user", MissedMessage: "missed_message",
}

func (r Reason) String() string { return reasonNames[r] }

// Public returns the name of the reason as clients see it. It hides KeyUnknown, because a client
// without a token must not learn whether a key has tokens.
func (why Reason) Public() string {
	if why == KeyUnknown {
		why = TokenRefused
	}
	return why.String()
}

// Reasons returns all reasons, for metrics.
func Reasons() []Reason {
	all := make([]Reason, 0, numReasons-1)
	for r := Reason(1); r < numReasons; r++ {
		all = append(all, r)
	}
	return all
}
