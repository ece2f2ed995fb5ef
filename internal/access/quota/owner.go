package quota

import (
	"fmt"

	"gopush/internal/base/fair"
)

// Owner is the client to which stored data is charged: its user if it has one, otherwise its
// registered token, and otherwise its address. Callers may set all fields that they know.
type Owner struct {
	User    string       `json:",omitzero"`
	Token   uint64       `json:",omitzero"` // the tag of a registered token
	Address fair.Address `json:",omitzero"`
}

// canonical returns o with only the field that identifies it.
func (o Owner) canonical() Owner {
	switch {
	case o.User != "":
		return Owner{User: o.User}
	case o.Token != 0:
		return Owner{Token: o.Token}
	}
	return o
}

// String names o for operators, as in `the user "ada"`.
func (o Owner) String() string {
	switch {
	case o.User != "":
		return fmt.Sprintf("the user %.255q", o.User)
	case o.Token != 0:
		return fmt.Sprintf("the token %016x", o.Token)
	}
	return "the address " + o.Address.String()
}

// Kind is a kind of data that clients can make the node store. The values are stored, and appear in
// the status.
type Kind string

// These are all kinds of data.
const (
	Messages  Kind = "messages"  // published messages, with their keys and idempotency keys
	Deadlines Kind = "deadlines" // the deadlines and records of wake-ups for published messages
	Claims    Kind = "claims"    // the owners of the keys to which unstored messages were published
	Groups    Kind = "groups"    // consumer groups, with their consumers and pending entries
	Positions Kind = "positions" // the positions of devices, and read markers
	WebPush   Kind = "webpush"   // Web Push subscriptions
	LastSeen  Kind = "last_seen" // the times at which users were last seen
	Events    Kind = "events"    // events for the backend, and the records from which they are made
)

// Kinds returns all kinds of data.
func Kinds() []Kind {
	return []Kind{Messages, Deadlines, Claims, Groups, Positions, WebPush, LastSeen, Events}
}

// reserve returns the percentage of the store that data of kind k must leave free, given the
// percentage that is reserved for backends. Events must leave all of it. The other kinds that
// Limiter.Check is asked about leave only half, rounded up, because clients need such data to
// receive messages.
func (k Kind) reserve(percent int) int {
	if k == Events {
		return percent
	}
	return (percent + 1) / 2
}

// describe returns the name of k for use in a sentence.
func (k Kind) describe() string {
	switch k {
	case Deadlines:
		return "deadlines of wake-ups"
	case Claims:
		return "entries for the keys of unstored messages"
	case Groups:
		return "consumer groups"
	case WebPush:
		return "Web Push subscriptions"
	}
	return string(k)
}
