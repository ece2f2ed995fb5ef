package records

import "slices"

// Files have the place of a word in these lists. New words come last, and none is removed: older files have them.
var (
	speeches = []string{"", "tcp", "websocket", "centrifuge", "redis", "http", "stream"}

	reasons = []string{
		"", Unsubscribed, "peer_closed", "failed", "slow", "max_memory", "heartbeat_timeout", "first_packet_timeout", "bad_command", "bad_handshake",
		"bad_frame", "bad_heartbeat", "too_long", "origin_refused", "token_refused", "key_unknown", "max_subscribers_per_key", "wrong_node", "auth_failed",
		"resume_failed", "max_connections", "max_connections_per_address", "max_handshakes_per_address", "bad_proxy_header", "tls_handshake_failed", "kicked",
		"draining", "busy", "shutdown", "http_timeout", "command_timeout", "lingered", TokenMissing, TokenExpired, NotAllowed,
		TokenMalformed, TokenNoKey, TokenSignature, TokenAudience, TokenIssuer, TokenTooEarly, TokenWrongKind, TokenOtherKey, TokenOtherUser, TokenWithdrawn,
		KeySetUnavailable,
	}
)

// place returns where word is in words; 0: it is not there.
func place(words []string, word string) uint8 { return uint8(max(slices.Index(words, word), 0)) }

// wordAt returns "" for places that a later version has added.
func wordAt(words []string, place uint8) string {
	if int(place) < len(words) {
		return words[place]
	}
	return ""
}
