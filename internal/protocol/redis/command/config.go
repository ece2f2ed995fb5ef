package command

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"time"

	"gopush/internal/access/auditlog"
	"gopush/internal/access/quota"
	"gopush/internal/base/trust"
	"gopush/internal/feature/usergroups"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/namespace"
)

// Trust describes the origin of a connection, which determines what the connection may do.
type Trust struct {
	// Admin is true on an admin listener, whose clients may push, delete and list other clients.
	Admin bool
	// where the connection comes from; determines whether an admin needs an API key
	From trust.Caller
}

// Config holds the dependencies of a Server.
type Config struct {
	Keys   Keys
	Remote Remote // nil if every key is local
	Groups Groups // nil if the store has no consumer groups
	// UserGroups separates the groups of users. If it is nil, all clients share the groups.
	UserGroups *usergroups.Service
	// Batches is nil if the store runs in this process, because batched or concurrent calls would
	// not make such a store faster.
	Batches Batches
	// Syncs lets the writes of a pipeline share a sync. It is nil unless the store has a local
	// disk.
	Syncs   Syncs
	Clients Clients // may be left nil and set with Server.SetClients before the first command

	// Authorize checks a client's token for key. It may block. An error that wraps
	// message.ErrUnknownKey or message.ErrToken means that the token is refused. Any other error
	// means that the check failed. If Authorize and Guard are nil, all clients may access every key.
	Authorize func(ctx context.Context, key, token string) (message.Credential, error)
	// Issuer decides about each key in the commands of a public listener's clients. If Issuer and
	// Guard are nil, a client may read the keys for which Authorize has accepted its token. Guard
	// needs both Issuer and Authorize.
	Issuer grant.Issuer
	Guard  Guard
	// Refused is called when a namespace or the subscribe hook has not let a client subscribe to
	// key. The user may be empty. Refused must not block, and may be nil.
	Refused func(key, user string, err error)

	// APIKey reports whether secret belongs to the API key with the given name, or to any API key
	// if name is "" or "default". It does not block.
	APIKey func(name, secret string) bool
	// APIKeyHash is like APIKey, but takes the SHA-256 of the secret. When the API keys have
	// changed, it is used to check whether authenticated admins still have a valid API key. If
	// APIKeyHash is nil, all these admins must authenticate again after such a change.
	APIKeyHash func(name string, hash [sha256.Size]byte) bool
	// APIKeys returns a comparable value that changes whenever the API keys may have changed.
	APIKeys func() (generation any)
	// Rights returns the API key whose secret has the given SHA-256, so that its rights can be
	// checked. It returns nil if there is no such API key. It does not block. If Rights itself is
	// nil, all API keys have all rights.
	Rights func(hash [sha256.Size]byte) APIKey
	Log    *slog.Logger            // logs destructive admin commands; may be nil
	Record func(a auditlog.Action) // adds destructive admin commands to the audit log; may be nil

	// Quota limits the consumer groups, consumers and pending entries that clients of public
	// listeners add to the store. If it is nil, these writes are always allowed.
	Quota *quota.Limiter
	// Receipts is told what clients with a user or token acknowledge with XACK. It may be nil.
	Receipts Receipts

	Limits   func() Limits
	NodeInfo func() NodeInfo // returns the values for INFO and CONFIG GET
	Now      func() time.Time
}

// Limits holds the limits from the node's settings. Sizes are in bytes.
type Limits struct {
	MaxKeyBytes     int
	MaxMessageBytes int
	MaxReplyBytes   [2]int // payload limit per reply: [0] for public, [1] for admin connections

	// Namespaces gives the lifetime of a message that XADD adds without EXPIRE. It may be nil.
	Namespaces *namespace.Table
}

// NodeInfo holds the values for INFO that do not come from Keys or Clients.
type NodeInfo struct {
	Version     string // the version of gopush
	Node        string
	Started     time.Time
	Addr        string // address of the first listener
	Connections int    // open connections of all protocols
	Blocked     int64  // connections that wait in a blocking read
	Subscribers int64  // number of subscriptions
	Commands    int64
	Accepted    int64
	Pushed      int64
	Stored      int64
	Durable     bool // stored messages survive kill -9
}
