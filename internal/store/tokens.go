package store

import (
	"context"
	"time"
)

// Tokens is implemented by a store that keeps the tokens of keys for package auth. The store sees
// only the hash of a token. It keeps an expired token for 30 days, so that the token can be
// renewed.
type Tokens interface {
	// PutToken durably stores a token, replacing any token of key with the same hash.
	PutToken(ctx context.Context, key string, hash [32]byte, lifetime time.Duration, expires time.Time) error
	// RenewToken durably sets the expiry of a stored token, expired or not, to now plus its
	// lifetime. It never shortens the expiry. found reports whether the token is stored. A token
	// that is deleted concurrently, on this node or another, must stay deleted.
	RenewToken(ctx context.Context, key string, hash [32]byte, now time.Time) (found bool, err error)
	// Token returns the lifetime and expiry of a token. found reports whether the token is stored,
	// even if it has expired.
	Token(ctx context.Context, key string, hash [32]byte) (lifetime time.Duration, expires time.Time, found bool, err error)
	// HasTokens reports whether key has any stored token, including expired ones that have not been
	// removed yet.
	HasTokens(ctx context.Context, key string) (bool, error)
	// DeleteTokens durably removes the tokens of key that have the given hashes, or all its tokens
	// if no hash is given. It returns how many it removed.
	DeleteTokens(ctx context.Context, key string, hashes ...[32]byte) (int, error)
}
