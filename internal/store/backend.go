package store

import "time"

// Backend is everything that a node requires of its store. The setters apply settings that can be
// reloaded, and may be called while other methods are running.
type Backend interface {
	Store
	Versions
	Groups
	Tokens
	IDLimits
	Items

	// SetMaxStoredPerKey limits the messages of a key, with effect from the key's next append. 0
	// means no limit. [Entry.MaxStored] overrides it.
	SetMaxStoredPerKey(n int)

	// SetMaxGroupsPerKey limits the groups of a key and the consumers of a group. 0 means no limit.
	SetMaxGroupsPerKey(n int)

	// SetIdempotencyWindow sets for how long later appends remember their idempotency keys. The
	// initial value is [DefaultIdempotencyWindow].
	SetIdempotencyWindow(d time.Duration)

	// Space returns how many more bytes the store can take, and how many it can hold in all. A
	// capacity of 0 means that no limit is known. The node calls Space periodically, to reserve a
	// part of the capacity for backends. It may block.
	Space() (free, capacity int64)
}
