package channel

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"gopush/internal/message"
)

// Entry is a message to be appended to a store.
//
// The store must keep the message's Key, Mid, Prev, GID, Form, Expires and Payload. Mid is the
// message ID, which the hub has assigned. Prev is the ID that the key's last stored message must
// have, 0 for a new key, or [AnyPrev].
type Entry struct {
	message.Message
	IdemKey []byte       // IdemKey is the idempotency key. It is empty if the push has none.
	Trim    message.Trim // Trim is applied to the key after the entry, in the same commit.
	// Owner is the process that appends; see [Epochs]. If it is nil, ownership is not checked. All
	// entries of a key in one call have the same Owner.
	Owner *Owner
}

// AnyPrev may be the Prev of a key's first entry in a call of Append, if the store implements
// Epochs. The entry then follows the key's last message, whichever that is, provided that its ID is
// higher; otherwise the result is ErrOrder. If the entry is stored, Append sets its Prev.
const AnyPrev = -1

// Info is the record that a store keeps for a key, apart from its messages.
//
// The record outlives the messages: a store keeps it for at least 30 days after the key's newest
// message, its last append, and the last use of its groups. A store that runs out of space may drop
// the record earlier, but must then raise Since.
type Info struct {
	// First is the ID of the oldest message that can still be read, or 0 if there is none. It may
	// be the ID of a message that has expired but has not been removed yet.
	First int64
	// Last is the ID of the newest message ever stored, even if that message has expired or was
	// deleted. It is 0 if the store has no record of the key.
	Last int64
	// Length is the number of messages, including expired ones that have not been removed yet.
	Length int
	Added  int64 // Added is the number of messages ever stored for the key.
	// Since is the message ID after which the record is complete: it accounts for every message
	// stored for the key with a higher ID. A client that resumes from a lower ID may have missed
	// messages that the store no longer knows of, and gets a gap notice.
	Since int64
	// Exists reports whether a message was stored, or a group was created, since the key was last
	// deleted as a whole.
	Exists bool
}

// Errors of a store. A store may wrap them. ErrUnavailable and ErrUnknown are the errors of package
// message, so that callers of the hub see a single set of errors.
var (
	// ErrOrder means that an entry was not stored because it does not follow the key's last stored
	// message. Usually another node has appended to the key.
	ErrOrder = errors.New("not the key's last mid")
	// ErrUnavailable means that the operation failed and stored nothing.
	ErrUnavailable = message.ErrUnavailable
	// ErrUnknown means that the write may or may not have been applied.
	ErrUnknown = message.ErrUnknown
)

// IdemName is the form in which a store keeps an idempotency key: the first 16 bytes of its SHA-256
// hash. A long idempotency key thus costs no more than a short one.
type IdemName [16]byte

// IdemName returns the hash of e.IdemKey, which must not be empty.
func (e *Entry) IdemName() IdemName {
	sum := sha256.Sum256(e.IdemKey)
	return IdemName(sum[:16])
}

// IdempotencyWindow is the default time for which a store remembers an idempotency key.
const IdempotencyWindow = 24 * time.Hour

// Duplicate is the result of Append for an entry whose idempotency key was stored before. Mid is
// the ID of the original message.
type Duplicate struct{ Mid int64 }

func (d *Duplicate) Error() string { return fmt.Sprintf("already stored as %d", d.Mid) }

// Store keeps the messages of each key, ordered by ID, for clients that are offline. It also keeps
// a record for each key; see [Info]. All methods must be safe for concurrent use.
//
// A change must be durable when its method returns without an error. A message must not be returned
// after its Expires time, but the store may remove it later. If an append takes a key beyond
// max_stored_per_key messages, the store removes expired messages first, and then the oldest.
//
// A method fails with an error that wraps [ErrUnavailable] if the store cannot be reached or is
// closed. A write whose outcome is not known fails with [ErrUnknown]. Close may be called more than
// once.
//
// A store can implement further interfaces, which are found by type assertion:
//
//   - [Limits] keeps message IDs increasing across restarts.
//   - [Groups] provides consumer groups, and [Tokens] keeps the tokens of subscribers.
//   - [Epochs] lets several nodes share the store. [Dated] tells them the age of its data.
//   - [Firm] and [Replicated] are for stores whose reads can see messages that may still be lost.
//   - [Batches], [Backlogs] and [BatchReader] save round trips to a remote store.
//   - [Health] reports why the store refuses pushes.
//
// Package store/storetest tests this contract, and also requires Limits, Groups and Tokens. Package
// store/memory is the shortest implementation.
type Store interface {
	// Append stores entries durably and returns one error for each, in order:
	//
	//   - nil: the entry is stored.
	//   - *Duplicate: an entry with the same idempotency key was stored before.
	//   - *Owned: the entry's Owner may not write to the key; see [Epochs].
	//   - ErrOrder: Prev is not the ID of the key's last stored message (Info.Last), or Mid is not
	//     above that ID.
	//   - ErrUnavailable: the entry was not stored.
	//   - ErrUnknown: the entry may or may not be stored.
	//
	// Checking Prev and storing the entry must be one atomic step. If the store has dropped the
	// key's record, it accepts a Prev that the record may have had. The entry's IdemKey is stored
	// in the same commit, and its Trim is applied in that commit, after the entry.
	//
	// One call may contain many keys, and a key that is refused does not affect the others. The
	// entries of one key are in ID order, and each has the ID of the one before as its Prev. After
	// an entry that was not stored, no later entry of its key in the call may be stored, even if
	// its Prev happens to match a message of another writer.
	//
	// An entry is a duplicate if its IdemKey was stored for the same key within the idempotency
	// window, or earlier in the same call. This check comes before the check of Prev, and does not
	// depend on the results of earlier entries. It also applies if the original message has expired
	// or was trimmed or deleted, even together with its whole key.
	//
	// If ctx ends, Append abandons writes that have not started. It may block beyond the deadline
	// while a write is in progress, for example on a disk that hangs. A store that does not
	// implement Epochs must not return while a write may still take effect unnoticed, because the
	// hub trusts the reads that it makes after Append has returned.
	//
	// The store may use entries until Append returns, and indefinitely if any result is ErrUnknown.
	// Neither the store nor the caller modifies the payloads.
	Append(ctx context.Context, entries []Entry) []error

	// Range returns the unexpired messages of key with from <= ID <= to, oldest first, or newest
	// first if reverse is true. It returns at most limit messages and at most maxBytes of payload,
	// where 0 means no limit. The first message is returned even if it exceeds maxBytes. The caller
	// owns the slice and the payloads. An unknown key has no messages, which is not an error.
	Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error)

	// Info returns the record of key, without reading its messages.
	//
	// For an unknown key, all fields except Since are zero. The store may have had messages for
	// that key and lost them, so Since must cover them. It must be at least the store's creation
	// time, converted to a message ID, and at least the last ID of every record that the store has
	// dropped.
	Info(ctx context.Context, key string) (Info, error)

	// Delete removes the messages of key that have the IDs mids, and returns how many it removed.
	// Without mids, it deletes the key as a whole: all messages and groups are removed, and
	// Info.Exists becomes false. In both cases Info.Last stays unchanged.
	Delete(ctx context.Context, key string, mids ...int64) (int, error)

	// Trim removes the oldest messages of key until at most keep are left and none has an ID below
	// minMid. A negative keep allows any number. Trim returns how many messages it removed.
	Trim(ctx context.Context, key string, keep int, minMid int64) (int, error)

	// DeleteKeys deletes each key as a whole, as Delete does, and returns how many of the keys
	// existed. The keys must be distinct.
	DeleteKeys(ctx context.Context, keys []string) (existed int, err error)

	// Keys returns a page of about limit keys that begin with prefix, in an order that the store
	// chooses, and the cursor for the next call. The first call passes an empty cursor, and the
	// last page returns an empty cursor. Only keys that exist (Info.Exists) are returned, so any
	// page may be short or empty.
	Keys(ctx context.Context, prefix, cursor string, limit int) (keys []string, next string, err error)
	// CountKeys returns how many keys exist. It may have to list them all, and stops if ctx ends.
	CountKeys(ctx context.Context) (int, error)

	Close() error
}

// Firm is implemented by a store whose contents can change without an append. A replicated store
// can lose unacknowledged messages in a failover. A store on a failed disk may have additional
// messages when it is opened again.
type Firm interface {
	// RangeFirm is like Range for all messages with ID >= from, oldest first. The hub uses it for
	// messages that it will emit, so they must be as durable as an acknowledged append. If the
	// store cannot guarantee that, the error is ErrUnavailable.
	RangeFirm(ctx context.Context, key string, from int64, maxBytes int) ([]message.Message, error)
}

// Limits is implemented by a store that keeps the ID limits of nodes. A node writes a limit before
// it assigns IDs up to that limit, and begins above all limits after a restart. Every store that is
// shared or outlives the process must implement Limits.
type Limits interface {
	// MidLimit returns the highest limit that any node has written, or 0 if there is none.
	MidLimit(ctx context.Context) (int64, error)
	// SetMidLimit stores the limit of node durably. It ignores a limit that is lower than the
	// node's previous one.
	SetMidLimit(ctx context.Context, node string, limit int64) error
}

// Owner identifies a process that orders the messages of keys during an epoch.
type Owner struct {
	Name  string // Name is unique to the process, and contains no space.
	Epoch int64  // Epoch is the number of the epoch, which is positive.
	// Generation starts at 0 in each epoch, and grows after an append with an unknown outcome. Once
	// a key is claimed, the store refuses appends to it from earlier generations of the same
	// process.
	Generation int64
}

// Epoch is a period in which each key has at most one owner. A store has one current epoch for all
// keys.
type Epoch struct {
	Number int64 // Number is positive, and higher in each later epoch.
	// Floor is the lower bound for the message IDs of this epoch. No ID limit of an earlier epoch
	// is above it, or ever will be.
	Floor int64
}

// Owned is the error for an Owner that may not claim a key or append to it. That is the case if the
// key's registered owner is another process in the same epoch, the same process in a later
// generation, or any process in a later epoch. Epoch is the epoch of the registered owner.
type Owned struct{ Epoch int64 }

func (o *Owned) Error() string { return fmt.Sprintf("another node owns the key, in epoch %d", o.Epoch) }

// Unwrap returns ErrUnavailable, because nothing was stored.
func (o *Owned) Unwrap() error { return ErrUnavailable }

// Epochs is implemented by a store that several nodes share. It ensures that a key has one owner at
// a time. The check of Prev is not enough for that, because the store does not see unstored
// messages. Two rules keep the order when the owner changes:
//
//   - A limit can be raised only in the current epoch. So the IDs of the old owner are below those
//     of the new owner, which begins above the epoch's Floor.
//   - Append returns *Owned for all entries of a key, including duplicates, if their Owner is
//     locked out as described at [Owned]. So the new owner knows all that the old one stored.
//
// A key without a registered owner accepts entries of any Owner. Append must also support
// [AnyPrev].
type Epochs interface {
	Limits
	// BeginEpoch begins a new epoch and returns it. Its number is greater than the argument known
	// and than the number of every earlier epoch. Its Floor is at least the previous Floor, and at
	// least every stored limit.
	BeginEpoch(ctx context.Context, known int64) (Epoch, error)
	// SetLimitIn is like SetMidLimit for a node that is in the given epoch, and returns the store's
	// current epoch. If the current epoch is later than the given one, the limit is not set. If the
	// current epoch is earlier, the store has lost data. The store then sets the limit, and begins
	// an epoch after the given one whose Floor is at least that limit.
	SetLimitIn(ctx context.Context, epoch int64, node string, limit int64) (Epoch, error)
	// Own durably registers owner as the owner of key and, in the same atomic step, reads the key's
	// Info. It fails with *Owned if the registered owner takes precedence; see [Owned]. The store
	// may forget a claim after a week. If the same claim is repeated in the second half of that
	// week, the store must keep it for another full week.
	Own(ctx context.Context, key string, owner Owner) (Info, error)
}

// A Claim asks the store to make Owner the owner of Key.
type Claim struct {
	Key   string
	Owner Owner
}

// A Result is the outcome of one request in a batch operation.
type Result[T any] struct {
	Value T
	Err   error
}

// Batches is a shared store that serves many keys in one round trip. The hub combines concurrent
// requests into calls of these methods. Each method returns one result for each request, in order,
// exactly as the method for a single key would. A key may occur more than once, and a request that
// fails does not affect the others.
type Batches interface {
	// InfoBatch is Store.Info for many keys.
	InfoBatch(ctx context.Context, keys []string) []Result[Info]
	// OwnBatch is Epochs.Own for many keys.
	OwnBatch(ctx context.Context, claims []Claim) []Result[Info]
}

// Groups is implemented by a store that keeps the consumer groups of keys, with the semantics of
// Redis 7.0. A group has a position (the ID of its last delivered message), consumers, and pending
// entries for the messages that were delivered but not acknowledged. All methods must be safe for
// concurrent use.
//
// Deliveries (ReadGroup, Claim, AutoClaim) may be lost in a crash, and the messages are then
// delivered again. All other changes are durable when the method returns. Ack also makes the
// delivery durable that it acknowledges.
//
// In a store with a disk, an unused group must cost no memory. If a group has more than
// max_stored_per_key pending entries, the store drops the excess among those whose messages no
// longer exist, oldest first.
//
// Unless stated otherwise, a method fails with message.ErrNoKey if the key does not exist, and with
// message.ErrNoGroup if the group does not. It fails with message.ErrTooManyGroups if a key would
// get more than max_devices_per_key groups, or a group more consumers than that. This includes
// consumers that a read or claim creates implicitly.
type Groups interface {
	// CreateGroup creates a group whose position is the message ID given as last. message.LastMid
	// stands for the key's last ID. If the key does not exist, it is created if the argument create
	// is true; otherwise the error is message.ErrNoKey. If the group exists, the error is
	// message.ErrGroupExists.
	CreateGroup(ctx context.Context, key, group string, last int64, create bool) error
	// SetGroup sets the position of a group to last. message.LastMid stands for the key's last ID.
	SetGroup(ctx context.Context, key, group string, last int64) error
	// DestroyGroup removes a group and reports whether it existed. The key must exist.
	DestroyGroup(ctx context.Context, key, group string) (bool, error)
	// CreateConsumer creates a consumer and reports whether it is new.
	CreateConsumer(ctx context.Context, key, group, consumer string) (bool, error)
	// DeleteConsumer removes a consumer and its pending entries, and returns their number.
	DeleteConsumer(ctx context.Context, key, group, consumer string) (pending int, err error)

	// ReadGroup delivers the unexpired messages after the group's position, oldest first, and
	// advances the position. They become pending for r.Consumer, unless r.NoAck is set. If
	// ReadGroup, Claim or AutoClaim delivers nothing, it neither creates the consumer nor updates
	// the time at which the consumer was last seen.
	ReadGroup(ctx context.Context, r message.GroupRead) ([]message.Message, error)
	// ReadPending redelivers the consumer's pending messages with ID > after, oldest first. As in
	// Redis, this increments their delivery counts. A message that no longer exists is returned
	// with Gone set, and its delivery count is unchanged. count and maxBytes are limits as in
	// message.GroupRead.
	ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) ([]message.Delivery, error)
	// Ack removes the pending entries with the IDs mids, and returns how many it removed. An
	// unknown key or group is not an error.
	Ack(ctx context.Context, key, group string, mids ...int64) (int, error)

	// Pending returns a summary of the group's pending entries.
	Pending(ctx context.Context, key, group string) (message.PendingSummary, error)
	// PendingRange returns the pending entries that match f, ordered by ID.
	PendingRange(ctx context.Context, key, group string, f message.PendingFilter) ([]message.Pending, error)
	// Claim transfers the pending entries with the IDs mids to c.Consumer, under the conditions in
	// c, and returns their messages. It removes the entries whose messages no longer exist.
	Claim(ctx context.Context, c message.Claim, mids []int64) ([]message.Message, error)
	// AutoClaim is like Claim for at most count pending entries with ID >= from. It examines at
	// most 10*count entries. The result gone lists the entries that it removed because their
	// messages no longer exist; they are included in the limit of count entries. The result next is
	// the ID at which the next call should start, or 0 at the end. c.Count, c.Force and c.Last are
	// ignored.
	AutoClaim(ctx context.Context, c message.Claim, from int64, count int) (claimed []message.Message, gone []int64, next int64, err error)

	// GroupsOf returns the groups of key, sorted by name.
	GroupsOf(ctx context.Context, key string) ([]message.Group, error)
	// Consumers returns the consumers of a group, sorted by name.
	Consumers(ctx context.Context, key, group string) ([]message.Consumer, error)
}

// Tokens is implemented by a store that keeps the tokens of keys for package auth. The store sees
// only the hash of a token. It keeps an expired token for a while, so that the token can be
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

// Dated is a shared store that knows when it was created.
type Dated interface {
	// Created returns the time at which the store was created or last lost all its data. Message
	// IDs are based on time, and the result is that time converted to a message ID. It is 0 if the
	// time is not known. Created does not block.
	Created() int64
}

// Health is implemented by a store that can report why it refuses pushes.
type Health interface {
	// Healthy returns nil if the store accepts appends, and otherwise the reason why it does not.
	Healthy() error
}
