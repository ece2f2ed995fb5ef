package store

import "context"

type reserveKey struct{}

// WithReserve returns a context with which PutItems and CreateItem also work in a full store. The
// items then take space from the store's reserve: the disk space that min_free_bytes keeps free,
// or memory above the limit of Redis or of the memory store. If the store can write nothing at
// all, the calls fail as usual.
//
// The reserve is only for certificates, and for the small records without which a backend's
// deletion or revocation would not take effect. A write that a client can cause must not use it,
// because nothing else would limit that client.
func WithReserve(ctx context.Context) context.Context {
	return context.WithValue(ctx, reserveKey{}, true)
}

// MayUseReserve reports whether ctx is derived from a result of [WithReserve].
func MayUseReserve(ctx context.Context) bool { return ctx.Value(reserveKey{}) != nil }
