package store

import (
	"context"

	"gopush/internal/message"
)

// Groups is implemented by a store that keeps the consumer groups of keys, with the semantics of
// Redis 7.0. A group has a position (the ID of its last delivered message), consumers, and pending
// entries for the messages that were delivered but not acknowledged. All methods must be safe for
// concurrent use.
//
// Deliveries (ReadGroup, ClaimPending, AutoClaim) may be lost in a crash, and the messages are then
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
	// CreateGroup creates a group whose position is the message ID given as last. message.LastID
	// stands for the key's last ID. If the key does not exist, it is created if the argument "create"
	// is true; otherwise the error is message.ErrNoKey. If the group exists, the error is
	// message.ErrGroupExists.
	CreateGroup(ctx context.Context, key, group string, last int64, create bool) error
	// SetGroup sets the position of a group to last. message.LastID stands for the key's last ID.
	SetGroup(ctx context.Context, key, group string, last int64) error
	// DestroyGroup removes a group and reports whether it existed. The key must exist.
	DestroyGroup(ctx context.Context, key, group string) (bool, error)
	// CreateConsumer creates a consumer and reports whether it is new.
	CreateConsumer(ctx context.Context, key, group, consumer string) (bool, error)
	// DeleteConsumer removes a consumer and its pending entries, and returns their number.
	DeleteConsumer(ctx context.Context, key, group, consumer string) (pending int, err error)

	// ReadGroup delivers the unexpired messages after the group's position, oldest first, and
	// advances the position. They become pending for r.Consumer, unless r.NoAck is set. If
	// ReadGroup, ClaimPending or AutoClaim delivers nothing, it neither creates the consumer nor
	// updates the time at which the consumer was last seen. See also message.GroupRead.AsOf.
	ReadGroup(ctx context.Context, r message.GroupRead) ([]message.Message, error)
	// ReadPending redelivers the consumer's pending messages with ID > after, oldest first. As in
	// Redis, this increments their delivery counts. A message that no longer exists is returned
	// with Gone set, and its delivery count is unchanged. count and maxBytes are limits as in
	// message.GroupRead.
	//
	// ReadPending always marks the consumer as seen. So a concurrent ReadGroup with an earlier AsOf
	// either is overtaken, or has made its messages pending before ReadPending looks for them.
	ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) ([]message.Delivery, error)
	// Ack removes the pending entries with the given IDs, and returns how many it removed. An
	// unknown key or group is not an error.
	Ack(ctx context.Context, key, group string, ids ...int64) (int, error)

	// Pending returns a summary of the group's pending entries.
	Pending(ctx context.Context, key, group string) (message.PendingSummary, error)
	// PendingRange returns the pending entries that match f, ordered by ID.
	PendingRange(ctx context.Context, key, group string, f message.PendingFilter) ([]message.Pending, error)
	// ClaimPending transfers the pending entries with the given IDs to c.Consumer, under the
	// conditions in c, and returns their messages. It removes the entries whose messages no longer
	// exist.
	ClaimPending(ctx context.Context, c message.PendingClaim, ids []int64) ([]message.Message, error)
	// AutoClaim is like ClaimPending for at most count pending entries with ID >= from. It examines at
	// most 10*count entries. The result gone lists the entries that it removed because their
	// messages no longer exist; they are included in the limit of count entries. The result next is
	// the ID at which the next call should start, or 0 at the end. c.Count, c.Force and c.Last are
	// ignored.
	AutoClaim(ctx context.Context, c message.PendingClaim, from int64, count int) (claimed []message.Message, gone []int64, next int64, err error)

	// GroupsOf returns the groups of key, sorted by name. If the key has more than [MaxCounted]
	// messages, a lag may include expired messages that have not been removed yet.
	GroupsOf(ctx context.Context, key string) ([]message.Group, error)
	// Consumers returns the consumers of a group, sorted by name.
	Consumers(ctx context.Context, key, group string) ([]message.Consumer, error)
}

// LagSkipper is implemented by a store that blocks all other calls while it counts the lag of a
// group.
type LagSkipper interface {
	// GroupsWithoutLag is like GroupsOf, but each Lag is -1.
	GroupsWithoutLag(ctx context.Context, key string) ([]message.Group, error)
}

// PeekGroups is like s.GroupsOf for callers that can do without the lags, which may then be -1.
func PeekGroups(ctx context.Context, s Groups, key string) ([]message.Group, error) {
	if skipper, ok := s.(LagSkipper); ok {
		return skipper.GroupsWithoutLag(ctx, key)
	}
	return s.GroupsOf(ctx, key)
}

// estimateLag returns the lag of g. If g.Lag is unknown, the result is an estimate that may be too
// high.
func (i *Info) estimateLag(g *message.Group) int {
	switch {
	case g.Lag >= 0:
		return int(g.Lag)
	case g.Last >= i.Last:
		return 0
	case g.Read >= 0:
		return min(int(i.Added-g.Read), i.Length)
	}
	return i.Length
}

// IsFarBehind reports whether the key is long, and g has probably got less than half of its
// messages. The lag of g is then found sooner by subtracting the messages up to its position from
// i.Length than by counting the messages after its position.
//
// g.Read can only serve as a hint, because messages may have been deleted after the position.
func (i *Info) IsFarBehind(g *message.Group) bool {
	if i.Length <= MaxCounted {
		return false
	}
	return g.Last < i.First || g.Read >= 0 && 2*(i.Added-g.Read) > int64(i.Length)
}

// PendingLimit returns the number of pending entries above which a group drops those of expired and
// deleted messages, for a key with the given number of messages. 0 means no limit.
//
// A key with a limit of its own ([Entry.MaxStored]) may have more messages than max_stored_per_key,
// and all may be pending. Each delivery would then search them in vain for entries to drop.
func PendingLimit(maxStoredPerKey, length int) int {
	if maxStoredPerKey <= 0 {
		return 0
	}
	return max(maxStoredPerKey, length)
}
