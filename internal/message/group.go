package message

import (
	"errors"
	"time"
)

// LastID can be passed as a position, and means the ID of the key's last stored message.
const LastID = -1

// Errors of commands about consumer groups.
var (
	// ErrNoKey means that the key has no stream: nothing was ever stored for it, or it was deleted.
	ErrNoKey = errors.New("no such key")
	// ErrNoGroup means that the key or the group does not exist.
	ErrNoGroup = errors.New("no such group")
	// ErrGroupExists means that the key already has a group with this name.
	ErrGroupExists = errors.New("group exists")
	// ErrTooManyGroups means that the key already has as many consumer groups as the setting
	// max_devices_per_key allows, or that the group has that many consumers.
	ErrTooManyGroups = errors.New("max_devices_per_key reached: remove groups or consumers that nobody needs, or raise the setting")
)

// Group is a consumer group, as in Redis.
type Group struct {
	Name      string
	Last      int64 // ID of the last delivered message; 0 if none
	Read      int64 // number of delivered messages, like "entries-read" in Redis; -1 if unknown
	Lag       int64 // number of stored messages with an ID above Last; -1 if unknown
	Consumers int
	Pending   int // number of messages that were delivered but not acknowledged
}

// Consumer is a reader of a group.
type Consumer struct {
	Name    string
	Pending int
	Seen    time.Time // time of the consumer's last request
}

// Pending is a message of a group that was delivered and not acknowledged.
type Pending struct {
	ID        int64
	Consumer  string
	Delivered time.Time // time of the last delivery
	Count     int64     // number of deliveries
}

// PendingSummary summarizes the pending messages of a group.
type PendingSummary struct {
	Count       int
	First, Last int64      // lowest and highest pending ID; 0 if nothing is pending
	Consumers   []Consumer // consumers with pending messages, sorted by name; Seen is not set
}

// Delivery is a message that a group gives to a consumer.
type Delivery struct {
	Message      // only the ID is set if Missing is true
	Missing bool // the message is pending, but no longer stored
}

// GroupRead requests messages that were not yet delivered to any consumer of a group.
type GroupRead struct {
	Key, Group, Consumer string
	Count                int  // maximum number of messages; 0 means no limit
	MaxBytes             int  // payload limit, which the first message may exceed; 0 means no limit
	NoAck                bool // do not mark the delivered messages as pending

	// AsOf is when the client was last known to wait for this read. If the consumer was active
	// later, the read fails with *OvertakenError. The zero time disables this check.
	AsOf time.Time
}

// IsOvertaken reports whether r must deliver nothing to a consumer that was last seen at that time.
func (r *GroupRead) IsOvertaken(seen time.Time) bool { return !r.AsOf.IsZero() && seen.After(r.AsOf) }

// OvertakenError means that a read has delivered nothing, because a later request for the same
// consumer reached the store first. The client may have given up the read and connected again.
type OvertakenError struct {
	Seen time.Time // when the consumer was last seen, by the clock of the node that saw it
}

func (*OvertakenError) Error() string {
	return "a later request of the consumer has overtaken the read"
}

// PendingFilter selects pending messages.
type PendingFilter struct {
	From, To int64         // inclusive range of message IDs
	Count    int           // maximum number of messages
	Consumer string        // select only this consumer's messages; "" means all consumers
	MinIdle  time.Duration // minimum time since the last delivery
}

// PendingClaim is a request to transfer pending messages to another consumer.
type PendingClaim struct {
	Key, Group, Consumer string
	MinIdle              time.Duration // minimum time since the last delivery
	Delivered            time.Time     // the new delivery time; zero means now
	// Count is the new delivery count of the messages. The value -1 increments the count, or leaves
	// it unchanged if JustID is set.
	Count  int64
	JustID bool  // do not read the messages or increment the delivery count
	Force  bool  // also claim stored messages that are not pending
	Last   int64 // raises the group's last delivered ID to at least this value
	// MaxBytes limits the payload, but the first message may exceed it. Messages that do not fit
	// are not claimed. 0 means no limit.
	MaxBytes int
}
