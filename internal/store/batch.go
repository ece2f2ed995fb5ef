package store

import (
	"context"

	"gopush/internal/message"
)

// A Result is the outcome of one request in a batch operation.
type Result[T any] struct {
	Value T
	Err   error
}

// RecordBatcher is a shared store that serves many keys in one round trip. A node combines
// concurrent requests into calls of these methods. Each method returns one result for each request,
// in order, exactly as the method for a single key would. A key may occur more than once, and a
// request that fails does not affect the others.
//
// Implement it to speed up the first push to each of many keys that have subscribers, as after a
// restart.
type RecordBatcher interface {
	// InfoBatch is Store.Info for many keys.
	InfoBatch(ctx context.Context, keys []string) []Result[Info]
	// ClaimKeyBatch is Epochs.ClaimKey for many keys.
	ClaimKeyBatch(ctx context.Context, claims []Claim) []Result[Info]
}

// ItemAppender is a store that writes items in the same commit as messages.
//
// Implement it to save a commit for pushes with wake_after.
type ItemAppender interface {
	// AppendWithItems is Store.Append. If it stores any entry, it also stores all items, at least as
	// durably. The items must be valid, and the store need not look for earlier versions. So each
	// item must be new, or replace one that has never had an expiry time.
	AppendWithItems(ctx context.Context, entries []Entry, items []Item) []error
}

// Backlog is a snapshot of a key's record and of its messages after some ID.
type Backlog struct {
	Last     int64             // Info.Last
	Since    int64             // Info.Since
	Messages []message.Message // all unexpired messages after the ID, oldest first; nil if TooLong
	TooLong  bool              // the messages exceed a limit
}

// BacklogQuery asks for the messages of Key with an ID above After. If there are more than Limit,
// or if they have more than MaxBytes of payload and Meta, the store transfers none of them and sets
// TooLong. Expired messages may count towards both limits.
type BacklogQuery struct {
	Key             string
	After           int64
	Limit, MaxBytes int
}

// BacklogBatcher is implemented by a remote store that reads many backlogs in one round trip. A
// backlog is the messages that a client has missed.
//
// Implement it to speed up the moments in which many clients reconnect.
type BacklogBatcher interface {
	// BacklogBatch returns one result for each query, in order. A key may occur more than once, and
	// a query that fails does not affect the others. The caller owns the messages.
	BacklogBatch(ctx context.Context, queries []BacklogQuery) []Result[Backlog]
}

// MessageBatcher is a shared store that reads the messages of many keys in one round trip. The byte
// limits are strict, so a caller can divide one memory budget among the keys and read them all at
// once. It then reads what did not fit with the methods for one key. The keys of a batch are not
// read at one instant. The caller bounds the size of a batch.
//
// Implement it to speed up requests for many keys, such as XREAD, and pipelined Redis commands.
type MessageBatcher interface {
	// RangeBatch returns an excerpt for each query, in order. The caller owns the messages.
	RangeBatch(ctx context.Context, queries []message.RangeQuery) ([]message.Excerpt, error)

	// ReadGroupBatch does what Groups.ReadGroup does for each read, and returns the results in
	// order. The reads name different keys. Each delivery is all or nothing: if the messages that a
	// read asks for exceed its MaxBytes, including message.BatchOverhead, none of them is
	// delivered. A read that is both overtaken and too large is reported as overtaken.
	ReadGroupBatch(ctx context.Context, reads []message.GroupRead) []message.GroupResult
}
