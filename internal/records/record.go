// Package records remembers what became of connections, so that operators can find out later why a client did not get a message.
//
// A connection receives the messages of a key in the order of their IDs and without gaps. So its position is enough: one record for each connection
// and key, in two halves. The first is written when the client subscribes or is refused, the second when the connection ends.
//
//	event loops ─> entries in memory, at most for 0.2 s ─> log ─ it is full ─> table, sorted by key ─ it is old ─> removed
//
// Messages come first: nothing here waits for a disk or syncs a file, and above a rate, or when the disk is nearly full, records are dropped and counted.
// The files are not a pebble database because pebble's log panics when a disk is full, and a node must not end for its records. These files are only ever appended
// to or removed, and what a crash has left half-written is found by its checksum.
//
// A connection with one key has an entry for each half. For one with several keys, what belongs to the connection is an entry of its own, found by the connection's ID:
// each key has a short entry that names the connection, and a position in the entry about the connection's end.
package records

import (
	"net/netip"
	"time"
)

// Record is what is known of a connection's subscription to a key, or of attempts that were refused.
type Record struct {
	Node    string         `json:"node"`
	Address netip.AddrPort `json:"address"` // of the client; not valid: it is not known
	Proxied bool           `json:"proxied"` // a trusted proxy is between the client and the node: what is acknowledged, the proxy has acknowledged
	Speaks  string         `json:"speaks"`  // as in GET /v1/connections
	Began   time.Time      `json:"began"`   // when it had subscribed, or was first refused
	After   int64          `json:"after"`   // message ID after which it resumed; or AfterNothing, AfterAll, AfterUnknown
	From    int64          `json:"from"`    // no message up to this ID was sent to it; 0: that is not known
	Token   uint32         `json:"token"`   // first 4 bytes of the token's hash; 0: it sent none

	// Perhaps: the connection subscribed to patterns, or to more keys than are remembered for each, or it was refused before it named its keys.
	// So nobody knows whether this key was among them.
	Perhaps bool `json:"perhaps"`

	Refused int `json:"refused"` // attempts within a minute, for Reason; 0: it has subscribed

	Open   bool      `json:"open"`    // the connection is open: what follows is as of now
	Ended  time.Time `json:"ended"`   // zero, if it is not open either: the node was killed, and nothing of what follows is known. With Refused, the last attempt
	GoneBy time.Time `json:"gone_by"` // neither open nor ended: the node was killed, and did not live longer

	// AliveAt is when the node was certainly still alive that was killed; zero: that is not known, or it was not killed.
	AliveAt time.Time `json:"alive_at"`

	Reason string `json:"reason"` // label of gopush_connections_closed_total; or Unsubscribed

	// Silent is for how long the client had sent nothing, to the second, if it was closed for that: Reason is heartbeat_timeout.
	Silent time.Duration `json:"silent"`

	Sent           int64 `json:"sent"`           // last message ID that was queued for the client; 0: none was
	Unsent         int   `json:"unsent"`         // bytes at the end of those that have not left the node
	Unacknowledged int   `json:"unacknowledged"` // bytes at the end of those that the client's machine has not acknowledged, Unsent included; -1: not known
	Confirmed      int64 `json:"confirmed"`      // last message ID that the app itself has confirmed; 0: none
	Skipped        bool  `json:"skipped"`        // unstored messages were left out, since the client was slow

	Closing *Closing `json:"-"` // who had the connection closed; nil: that is not known. Only the audit log knows it

	// Connection is the same for all records of a connection, and different from those of others of the node since it has started.
	Connection uint64 `json:"connection"`
}

// Closing is what an administrator did to a connection.
type Closing struct {
	By, Reason string
	IsRevoked  bool // its token was
}

// Continue completes r, the record of a connection's beginning, with what is known now of the open connection. It reports whether r was such a record.
func (r *Record) Continue(now *Record) bool {
	if !r.Ended.IsZero() || !r.GoneBy.IsZero() || r.Refused > 0 || r.Perhaps {
		return false
	}
	before := *r
	*r = *now
	r.Began, r.After, r.From = before.Began, before.After, before.From
	if r.Sent == r.From {
		r.Sent = 0
	}
	if r.Confirmed == r.From {
		r.Confirmed = 0
	}
	return true
}

// Values of Record.After that are no message IDs.
const (
	AfterUnknown = -2 // the record of its beginning does not exist any more
	AfterNothing = -1 // it asked for new messages only
	AfterAll     = 0  // it asked for everything that was stored
)

// Unsubscribed is the Reason of a subscription that ended while its connection went on.
const Unsubscribed = "unsubscribed"

// Reasons of refusals that say more than that of gopush_connections_closed_total, which is token_refused.
const (
	TokenMissing = "token_missing"
	TokenExpired = "token_expired"
	NotAllowed   = "not_allowed" // by the setting rules, with any token

	// Causes that are specific to JWTs.
	TokenMalformed    = "token_malformed"
	TokenNoKey        = "token_no_key" // the node has no key for its algorithm or key ID
	TokenSignature    = "token_signature"
	TokenAudience     = "token_audience"
	TokenIssuer       = "token_issuer"
	TokenTooEarly     = "token_too_early"
	TokenWrongKind    = "token_wrong_kind" // a connection token to subscribe, or the reverse
	TokenOtherKey     = "token_other_key"
	TokenOtherUser    = "token_other_user"
	TokenWithdrawn    = "token_withdrawn" // the key that signed it
	KeySetUnavailable = "key_set_unavailable"
)
