package store

import (
	"context"
	"crypto/sha256"
	"time"

	"gopush/internal/message"
)

// Source is a store that is opened to be copied. It changes nothing, and does not even remove
// expired data. Package transfer makes the copy. The methods are not called concurrently.
type Source interface {
	// Status describes the store as a whole.
	Status(ctx context.Context) (Status, error)

	// Export adds all data to b, each object once and in any order. It leaves out expired data, and
	// all that describes running processes: owners, epochs, leases, announcements and the cluster's
	// secret. It applies a declared loss to the records, as [Store.Info] does. It stops with the
	// first error that b returns, and need not flush b.
	Export(ctx context.Context, b *Batcher) error

	// Close releases the resources of the store.
	Close() error
}

// Target is a store that is opened to receive a copy. It applies no limits to the data.
type Target interface {
	Source

	// PutMark stores an item of [CopyMarkSet] durably.
	PutMark(ctx context.Context, mark Item) error
	// DeleteMark deletes that item durably, unless the stored item has a higher Version.
	DeleteMark(ctx context.Context, mark Item) error

	// Clear removes all keys, idempotency keys, tokens and items, except for the mark.
	Clear(ctx context.Context) error
	// Import stores a batch. The store gets the batches in order, and has none of the objects
	// unless b.IsRepeated is set.
	Import(ctx context.Context, b *Batch) error
	// SetBounds sets Bounds.Since, and raises the ID limit to Bounds.IDLimit. When it returns, all
	// imported data is durable.
	SetBounds(ctx context.Context, b Bounds) error
}

// CopyPatience is how long the server of a [Source] or [Target] may be silent before its connection
// counts as broken. It is far longer than a node would wait, because no client waits for a copy.
const CopyPatience = 10 * time.Minute

// CopyMarkSet is the set of the item that marks an unfinished copy. The item's name is empty. A
// node must not use a store that has this item.
const CopyMarkSet = "store:copying"

// Status describes a [Source] as a whole.
type Status struct {
	Bounds
	Identity string   // Identity is the same for two sources that have opened the same store.
	Nodes    []string // Nodes describes the nodes that use the store now.
	Mark     *Item    // Mark is the item of CopyMarkSet, or nil.
}

// Bounds holds the message IDs that apply to all keys of a store.
type Bounds struct {
	// Since is Info.Since of a key without a record, leaving aside that records expire. It is the
	// time at which the store was created or last lost data.
	Since int64
	// IDLimit is at least every ID that a node has assigned, also to unstored messages.
	IDLimit int64
}

// Batch is a portion of a store's data.
type Batch struct {
	Keys     []KeyPart // Each key has at most one part in a batch.
	IdemKeys []IdemRecord
	Tokens   []TokenRecord
	Items    []Item
	// IsRepeated means that the last import of this batch has failed, and may have stored some or
	// all of its objects.
	IsRepeated bool
}

// KeyPart holds data of one key. A key that does not fit into a batch is continued by the first
// part of the next batch.
type KeyPart struct {
	Key string
	// Info is the key's record. First and Length are zero, because they follow from the messages.
	Info        Info
	IsContinued bool              // The key has an earlier part.
	Groups      []GroupRecord     // Only the first part of a key has groups.
	Messages    []message.Message // The messages are ordered by ID, across all parts of the key.
	// Pending is ordered by ID, too. An entry is in the same part as its message, if that exists.
	Pending []PendingRecord
	// A series is copied in the same part as its current version. The series of a part are in the
	// order of their current versions.
	Series []SeriesRecord
}

// GroupRecord is a consumer group.
type GroupRecord struct {
	Name       string
	Last, Read int64              // See message.Group.
	Consumers  []message.Consumer // Consumer.Pending is not set.
}

// PendingRecord is a pending entry of a group.
type PendingRecord struct {
	Group string
	message.Pending
}

// IdemRecord is a stored idempotency key.
type IdemRecord struct {
	// Key is empty if the source knows only the result of [IdemDigest]. Hash is then that result. A
	// store that has imported such a record must recognize duplicates by it.
	Key     string
	Hash    IdemHash
	ID      int64 // ID is that of the message that was stored with the idempotency key.
	Expires time.Time
}

// IdemDigest combines a key and the hash of an idempotency key. PostgreSQL stores only this value.
func IdemDigest(key string, hash IdemHash) IdemHash {
	sum := sha256.Sum256(append(hash[:], key...))
	return IdemHash(sum[:16])
}

// Digest returns the result of [IdemDigest] for r.
func (r *IdemRecord) Digest() IdemHash {
	if r.Key == "" {
		return r.Hash
	}
	return IdemDigest(r.Key, r.Hash)
}

// TokenRecord is a stored token; see [Tokens].
type TokenRecord struct {
	Key      string
	Hash     [32]byte
	Lifetime time.Duration
	Expires  time.Time
}

// KeptUntil returns the time after which the token can no longer be renewed.
func (t *TokenRecord) KeptUntil() time.Time { return t.Expires.Add(30 * 24 * time.Hour) }
