package memory

import (
	"cmp"
	"slices"
	"time"

	"gopush/internal/message"
)

// messageList contains the messages of a key, oldest first. Appending a message and dropping the
// oldest take amortized constant time. messages is a window that slides through an array, and is
// copied back to the start when it reaches the end.
//
//	array    |               |          (len 0)
//	messages |    |a b c d e |
type messageList struct {
	messages       []message.Message // sorted by ID
	array          []message.Message // empty slice at the start of the array of messages
	hasMixedExpiry bool              // some message may expire before an older one
	// no message expires before this time; valid only with hasMixedExpiry
	earliest time.Time
	bytes    int // sum of sizeOf over all messages
}

// minShrinkCapacity is the capacity up to which an array is never replaced by a smaller one.
const minShrinkCapacity = 64

// add appends m.
func (k *messageList) add(m *message.Message) {
	k.bytes += sizeOf(m)
	if n := len(k.messages); n > 0 && m.Expires.Before(k.messages[n-1].Expires) {
		k.earliest, k.hasMixedExpiry = k.firstExpiry(), true
	}
	if k.hasMixedExpiry && m.Expires.Before(k.earliest) {
		k.earliest = m.Expires
	}
	if n := len(k.messages); n == cap(k.messages) && 4*n <= 3*cap(k.array) {
		moved := append(k.array, k.messages...)
		clear(moved[n:cap(moved)])
		k.messages = moved
	}
	grows := len(k.messages) == cap(k.messages)
	k.messages = append(k.messages, *m)
	if grows {
		k.array = k.messages[:0]
	}
}

// dropAll drops all messages and frees their array.
func (k *messageList) dropAll() { *k = messageList{} }

// dropOldest drops all messages but the newest keep.
func (k *messageList) dropOldest(keep int) { k.dropFirst(max(0, len(k.messages)-keep)) }

// dropBelow drops the messages with an ID below id.
func (k *messageList) dropBelow(id int64) {
	if len(k.messages) > 0 && k.messages[0].ID < id {
		k.dropFirst(k.search(id))
	}
}

// dropFirst drops the n oldest messages.
func (k *messageList) dropFirst(n int) {
	for i := range n {
		k.bytes -= sizeOf(&k.messages[i])
	}
	clear(k.messages[:n])
	k.messages = k.messages[n:]
	k.shrink()
}

// dropIf drops the messages for which f returns true.
func (k *messageList) dropIf(f func(*message.Message) bool) {
	k.messages = slices.DeleteFunc(k.messages, func(m message.Message) bool {
		drop := f(&m)
		if drop {
			k.bytes -= sizeOf(&m)
		}
		return drop
	})
	k.shrink()
}

// dropExpired drops the expired messages.
func (k *messageList) dropExpired(now time.Time) {
	if k.firstExpiry().After(now) {
		return
	}
	expired := func(m *message.Message) bool { return !m.Expires.After(now) }
	if !k.hasMixedExpiry {
		n := 0
		for n < len(k.messages) && expired(&k.messages[n]) {
			n++
		}
		k.dropFirst(n)
		return
	}
	k.dropIf(expired)
	k.recomputeExpiry()
}

// firstExpiry returns a time before which no message expires.
func (k *messageList) firstExpiry() time.Time {
	switch {
	case k.hasMixedExpiry:
		return k.earliest
	case len(k.messages) > 0:
		return k.messages[0].Expires
	}
	return message.Never
}

// recomputeExpiry recomputes hasMixedExpiry and earliest.
func (k *messageList) recomputeExpiry() {
	k.hasMixedExpiry, k.earliest = false, message.Never
	for i := range k.messages {
		expires := k.messages[i].Expires
		k.hasMixedExpiry = k.hasMixedExpiry || i > 0 && expires.Before(k.messages[i-1].Expires)
		if expires.Before(k.earliest) {
			k.earliest = expires
		}
	}
}

// limitTo drops messages until at most n are left: expired ones first, then the oldest. If all
// messages have the same lifetime, the oldest expires first, so no scan is needed.
func (k *messageList) limitTo(n int, now time.Time) {
	for len(k.messages) > n {
		if k.messages[0].Expires.After(now) && !k.firstExpiry().After(now) {
			k.dropExpired(now)
			continue
		}
		k.dropFirst(1)
	}
}

// search returns the index of the first message with an ID of at least id.
func (k *messageList) search(id int64) int {
	i, _ := slices.BinarySearchFunc(k.messages, id, func(m message.Message, id int64) int { return cmp.Compare(m.ID, id) })
	return i
}

// shrink reallocates the array if less than a quarter of it is in use.
func (k *messageList) shrink() {
	if cap(k.array) > minShrinkCapacity && 4*len(k.messages) < cap(k.array) {
		k.messages = slices.Clone(k.messages)
		k.array = k.messages[:0]
	}
}
