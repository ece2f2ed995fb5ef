// Package records keeps a history of connections, so that operators can find out later why a client
// did not get a message.
//
// A connection receives the messages of a key in ID order and without gaps. Its position, the ID of
// the last message sent, therefore shows which messages it got. There is one record per connection
// and key, written in two halves. The first half is written when the client subscribes or is
// refused, and the second when the connection ends.
//
//	event loops ─> buffer (0.2 s at most) ─> log ─ full ─> table, sorted by key ─ old ─> removed
//
// Messages have priority over records. Recording never waits for the disk, and files are not
// synced. Above a rate limit, or when the disk is nearly full, records are dropped and counted. The
// files are not a pebble database, because pebble's log panics on a full disk, and records must
// never crash a node. Files are only appended to or removed, and checksums detect writes that a
// crash has interrupted.
//
// A connection with one key has one entry for each half. A connection with several keys has
// separate entries under its connection ID. Each of its keys then has a short entry that refers to
// the connection, and a position in the entry for the connection's end.
//
// A client can also get messages by reading the history of a key. Each such read has one entry.
package records

import (
	"net/netip"
	"time"
)

// Record describes one subscription of a connection to a key, or a series of refused attempts to
// subscribe.
type Record struct {
	Node    string         `json:"node"`
	Address netip.AddrPort `json:"address"` // the client's address; zero if unknown
	// Proxied means that the client connected through a trusted proxy. TCP acknowledgements then
	// come from the proxy, not from the client.
	Proxied  bool   `json:"proxied"`
	Protocol string `json:"speaks"` // the protocol, as in GET /v1/connections
	// User is the connection's user, as UserOf returns it. It is empty if the user is not known.
	User string `json:"user,omitempty"`
	// Device is the device name with which the client subscribed. It may be empty.
	Device string `json:"device,omitempty"`
	// Began is the time of the subscription, or of the first refused attempt.
	Began time.Time `json:"began"`
	// After is the message ID after which the client resumed, or one of AfterNothing, AfterAll and
	// AfterUnknown.
	After int64 `json:"after"`
	// From is the start ID: only messages with a higher ID were sent. It is 0 if unknown.
	From int64 `json:"from"`
	// Token is the first 4 bytes of the token's hash, or 0 if the client sent no token.
	Token uint32 `json:"token"`

	// HasFilter means that the subscription had a tag filter, so only some messages were sent.
	HasFilter bool `json:"filter,omitempty"`

	// IsKeyUncertain means that it is unknown whether the record concerns this key. The connection
	// subscribed to patterns, or to more keys than are recorded individually, or it was refused
	// before it named its keys.
	IsKeyUncertain bool `json:"perhaps"`

	// Refused counts the attempts to subscribe that were refused within one minute, all with the
	// same Reason. It is 0 if the client subscribed.
	Refused int `json:"refused"`

	// Open means that the connection is still open. The following fields then show its current
	// state.
	Open bool `json:"open"`
	// Ended is when the subscription ended, or the time of the last refused attempt. If Ended is
	// zero and Open is false, the node was killed, and Reason and the fields below it are unknown.
	Ended time.Time `json:"ended"`
	// KilledBefore is set if the node was killed. It is the latest time at which that can have
	// happened.
	KilledBefore time.Time `json:"gone_by"`

	// AliveAt is the last time at which a killed node is known to have been running. It is zero if
	// that is unknown or the node was not killed.
	AliveAt time.Time `json:"alive_at"`

	// Reason is a label value of gopush_connections_closed_total, or Unsubscribed.
	Reason string `json:"reason"`

	// Silent is how long the client had sent nothing, in whole seconds. It is set only if Reason is
	// heartbeat_timeout, or if both Open and Proxied are true.
	Silent time.Duration `json:"silent"`

	// Sent is the ID of the last message queued for the client, or 0.
	Sent int64 `json:"sent"`
	// Unsent is the number of queued bytes that have not left the node.
	Unsent int `json:"unsent"`
	// Unacknowledged is the number of bytes at the end of the stream that the client's machine has
	// not acknowledged, including Unsent. It is -1 if unknown.
	Unacknowledged int `json:"unacknowledged"`
	// Confirmed is the ID of the last message that the client application has confirmed, or 0.
	Confirmed int64 `json:"confirmed"`
	// Skipped means that unstored messages were dropped because the client was slow.
	Skipped bool `json:"skipped"`

	// ClosedBy says who closed the connection, or is nil if that is unknown. It comes from the audit
	// log and is not stored here.
	ClosedBy *AdminClose `json:"-"`

	// Connection identifies the connection. It is unique on the node until the node restarts.
	Connection uint64 `json:"connection"`
}

// AdminClose describes how an administrator closed a connection.
type AdminClose struct {
	By, Reason string
	IsRevoked  bool // the connection's token was revoked
}

// Continue completes r with the given current state of its open connection, and reports whether it
// did. It does nothing unless r records the start of a subscription that has not ended.
func (r *Record) Continue(now *Record) bool {
	if !r.Ended.IsZero() || !r.KilledBefore.IsZero() || r.Refused > 0 || r.IsKeyUncertain {
		return false
	}
	before := *r
	*r = *now
	r.Began = before.Began
	r.After = before.After
	r.From = before.From
	r.Device = before.Device
	if r.Sent == r.From {
		r.Sent = 0
	}
	if r.Confirmed == r.From {
		r.Confirmed = 0
	}
	return true
}

// Special values of Record.After.
const (
	AfterUnknown = -2 // the entry for the start of the subscription no longer exists
	AfterNothing = -1 // the client asked for new messages only
	AfterAll     = 0  // the client asked for all stored messages
)

// Unsubscribed is the Reason of a subscription that ended while its connection stayed open.
const Unsubscribed = "unsubscribed"

// Disconnected is the Reason of a connection that the backend closed, telling the client to stay
// away.
const Disconnected = "disconnected"

// Detailed reasons for refusals, which gopush_connections_closed_total counts as token_refused.
const (
	TokenMissing = "token_missing"
	TokenExpired = "token_expired"
	NotAllowed   = "not_allowed" // the rules setting forbids the subscription, whatever the token

	// Causes that are specific to JWTs.
	TokenMalformed = "token_malformed"
	// the node has no signing key for the token's algorithm or key ID
	TokenNoKey     = "token_no_key"
	TokenSignature = "token_signature"
	TokenAudience  = "token_audience"
	TokenIssuer    = "token_issuer"
	TokenTooEarly  = "token_too_early"
	// a connection token was sent as a subscription token, or the reverse
	TokenWrongKind    = "token_wrong_kind"
	TokenOtherKey     = "token_other_key"
	TokenOtherUser    = "token_other_user"
	TokenNoUser       = "token_no_user"
	TokenWithdrawn    = "token_withdrawn" // the signing key was withdrawn
	KeySetUnavailable = "key_set_unavailable"

	NamespaceRefused = "namespace_refused" // the key's namespace does not admit the client
	UserRevoked      = "user_revoked"      // the token was issued before its user was revoked
	BackendRefused   = "backend_refused"   // a backend hook refused the client
	BackendFailed    = "backend_failed"    // a backend hook gave no usable answer
	OtherOwner       = "other_owner"       // the key is reserved for other users than the client's
	OtherKeyRefused  = "other_key_refused" // the request was refused because of another key
)
