package redis

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"time"

	"gopush/internal/auditlog"
	"gopush/internal/message"
	"gopush/internal/trust"
)

// Trust says what a connection may do.
type Trust struct {
	Admin bool         // it came to an admin listener: push, delete, see others
	From  trust.Caller // who may need no API key for that
}

// Config has what a Server needs.
type Config struct {
	Keys    Keys
	Far     Far     // nil: every key is near
	Groups  Groups  // nil: this node's store keeps none
	Batches Batches // nil: the store is in the process, so nothing is gained by overlapping calls
	Clients Clients // may be set later, before the first command

	// Authorize checks the token that somebody shows for key. It may block. Errors wrap message.ErrUnknownKey or
	// message.ErrToken; others mean that it could not be checked. nil: every key is open to all.
	Authorize   func(ctx context.Context, key, token string) (message.Pass, error)
	Revocations func() uint64 // moves whenever a token was revoked; needed with Authorize

	// APIKey tells whether secret is that of the API key with name, or of any if name is "" or "default". It does not block.
	APIKey func(name, secret string) bool
	// APIKeyHash is APIKey for the SHA-256 of the secret: an admin who showed a key is checked again when APIKeys moved.
	// nil: then it has to show one again.
	APIKeyHash func(name string, hash [sha256.Size]byte) bool
	APIKeys    func() (generation any) // another one, comparable, when the API keys may have changed
	// Rights returns the API key whose secret has this SHA-256, or nil. It does not block. Rights nil: API keys may do everything.
	Rights func(hash [sha256.Size]byte) APIKey
	Log    *slog.Logger            // of what admins destroy; nil: there is none
	Record func(a auditlog.Action) // keeps what admins destroy; nil: nobody does

	// AdmitGroupWrite returns an error while clients of public listeners may not add consumer
	// groups, consumers or pending entries to the store. It does not block. If the field is nil,
	// these writes are always allowed.
	AdmitGroupWrite func() error

	Limits func() Limits
	Facts  func() Facts // for INFO and CONFIG GET
	Now    func() time.Time
}

// Limits are those of the settings of the same name.
type Limits struct {
	MaxKeyBytes     int
	MaxMessageBytes int
	MaxReplyBytes   [2]int // payload in one reply: to public connections, to admin ones
}

// Facts are what INFO shows beside what Keys and Clients know.
type Facts struct {
	Version     string // gopush's
	Node        string
	Started     time.Time
	Addr        string // of the listener, first one
	Connections int    // open ones, all protocols
	Blocked     int64  // of these, those that wait for what is stored
	Subscribers int64  // subscriptions
	Commands    int64
	Accepted    int64
	Pushed      int64
	Stored      int64
	Durable     bool // stored messages survive kill -9
}
