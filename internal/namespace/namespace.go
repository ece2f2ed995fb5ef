// Package namespace finds the policy of a key: who may use the key, how long its messages are
// stored, whether presence is kept, and which limits apply.
//
// A Namespace sets some parts of the policy for the keys that begin with its prefix. Each part
// comes from the longest prefix that sets it:
//
//	"chat:"         subscribe = users, expire = 30d
//	"chat:typing:"  expire = 0s
//	chat:typing:42  has subscribe = users, expire = 0s
//
// New resolves this inheritance once, so that Table.For only has to find the longest prefix. The
// package does not decide anything about a client; see package auth.
package namespace

import "time"

// Namespace holds the settings of one prefix. A field with the zero value is not set. Policy
// describes the meaning of the fields.
type Namespace struct {
	Prefix string // if empty, it matches all keys

	Subscribe, Publish, History, Presence Class

	// IsRule means that the four classes come from the setting "rules", which only some protocols
	// follow. See Policy.WithRules.
	IsRule bool

	KeepsPresence *bool
	JoinLeave     *JoinLeave
	KeyEvents     *bool

	MaxStored int
	Expire    *time.Duration
	Cache     *bool
	WakeAfter *time.Duration

	Deltas, RefusesFilters *bool

	SlowConsumers             *SlowPolicy
	PublishRate, PublishBytes *int

	StreamExpire, StreamWriterTimeout, StreamPollTimeout *time.Duration
	StreamMaxBytes                                       *int64
	StreamStop                                           *bool
}

// Class is a class of clients that may perform an action on a key.
type Class uint8

const (
	Unset     Class = iota // no prefix sets the class, so the default of the node applies
	Nobody                 // no client, only backends
	Token                  // clients with a token for the key
	Users                  // clients that belong to a user
	Everybody              // all clients
	Backend                // clients that a hook of the backend admits
)

// String returns the name of c in the configuration, or "" for Unset.
func (c Class) String() string {
	return [...]string{"", "nobody", "token", "users", "everybody", "backend"}[c]
}

// JoinLeave says which subscribers are notified when a client joins or leaves a key.
type JoinLeave uint8

const (
	JoinLeaveRequested JoinLeave = iota // subscribers that ask for it, and may ask for presence
	JoinLeaveOff                        // no subscriber
	JoinLeaveAll                        // all subscribers
)

// SlowPolicy says what happens to the messages for a connection that reads too slowly.
type SlowPolicy uint8

const (
	SlowClose  SlowPolicy = iota // close the connection
	SlowDrop                     // drop unstored messages
	SlowLatest                   // keep only the newest unstored message
)
