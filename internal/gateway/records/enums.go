package records

import "slices"

// Files store protocols and reasons as indexes into these lists. Add new values only at the end and
// never remove one, because existing files depend on the indexes.
var (
	protocols = []string{"", "tcp", "websocket", "centrifuge", "redis", "http", "stream", "pusher", "live"}

	reasons = []string{
		"", Unsubscribed, "peer_closed", "failed", "slow", "max_memory", "heartbeat_timeout", "first_packet_timeout", "bad_command", "bad_handshake",
		"bad_frame", "bad_heartbeat", "too_long", "origin_refused", "token_refused", "key_unknown", "max_subscribers_per_key", "wrong_node", "auth_failed",
		"resume_failed", "max_connections", "max_connections_per_address", "max_handshakes_per_address", "bad_proxy_header", "tls_handshake_failed", "kicked",
		"draining", "busy", "shutdown", "http_timeout", "command_timeout", "lingered", TokenMissing, TokenExpired, NotAllowed,
		TokenMalformed, TokenNoKey, TokenSignature, TokenAudience, TokenIssuer, TokenTooEarly, TokenWrongKind, TokenOtherKey, TokenOtherUser, TokenWithdrawn,
		KeySetUnavailable, NamespaceRefused, UserRevoked, BackendRefused, BackendFailed, Disconnected, "max_connections_per_user", "missed_message",
		OtherOwner, OtherKeyRefused, TokenNoUser,
	}
)

// Protocols returns the names of the protocols that a connection can use.
func Protocols() []string { return slices.Clone(protocols[1:]) }

// indexOf returns the index of value in values, or 0 if it is not found.
func indexOf(values []string, value string) uint8 { return uint8(max(slices.Index(values, value), 0)) }

// valueAt returns the value at an index, or "" for an index that a later version has added.
func valueAt(values []string, index uint8) string {
	if int(index) < len(values) {
		return values[index]
	}
	return ""
}
