package memory

import (
	"cmp"
	"slices"
	"time"

	"gopush/internal/message"
)

// kept contains the messages of a key, oldest first. Appending a message and dropping the oldest
// take amortized constant time. messages is a window that slides through an array, and is copied
// back to the start when it reaches the end.
//
//	room     |               |          (len 0)
//	messages |    |a b c d e |
type kept struct {
	messages []message.Message // sorted by ID
	room     []message.Message // empty slice at the start of the array of messages
	mixed    bool              // some message may expire before an older one
	earliest time.Time         // no message expires before this time; valid only if mixed
	bytes    int               // sum of sizeOf over all messages
}

// minShrink is the capacity up to which an array is never replaced by a smaller one.
const minShrink = 64

// add appends m.
func (k *kept) add(m *message.Message) {
	k.bytes += sizeOf(m)
	if n := len(k.messages); n > 0 && m.Expires.Before(k.messages[n-1].Expires) {
		k.earliest, k.mixed = k.firstExpiry(), true
	}
	if k.mixed && m.Expires.Before(k.earliest) {
		k.earliest = m.Expires
	}
	if n := len(k.messages); n == cap(k.messages) && 4*n <= 3*cap(k.room) {
		moved := append(k.room, k.messages...)
		clear(moved[n:cap(moved)])
		k.messages = moved
	}
	grows := len(k.messages) == cap(k.messages)
	k.messages = append(k.messages, *m)
	if grows {
		k.room = k.messages[:0]
	}
}

// dropAll drops all messages and frees their array.
func (k *kept) dropAll() { *k = kept{} }

// dropOldest drops all messages but the newest keep.
func (k *kept) dropOldest(keep int) { k.dropFirst(max(0, len(k.messages)-keep)) }

// dropBelow drops the messages with an ID below mid.
func (k *kept) dropBelow(mid int64) {
	if len(k.messages) > 0 && k.messages[0].Mid < mid {
		k.dropFirst(k.from(mid))
	}
}

// dropFirst drops the n oldest messages.
func (k *kept) dropFirst(n int) {
	for i := range n {
		k.bytes -= sizeOf(&k.messages[i])
	}
	clear(k.messages[:n])
	k.messages = k.messages[n:]
	k.shrink()
}

// dropIf drops the messages for which f returns true.
func (k *kept) dropIf(f func(*message.Message) bool) {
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
func (k *kept) dropExpired(now time.Time) {
	if k.firstExpiry().After(now) {
		return
	}
	expired := func(m *message.Message) bool { return !m.Expires.After(now) }
	if !k.mixed {
		n := 0
		for n < len(k.messages) && expired(&k.messages[n]) {
			n++
		}
		k.dropFirst(n)
		return
	}
	k.dropIf(expired)
	k.lookAtExpiry()
}

// firstExpiry returns a time before which no message expires.
func (k *kept) firstExpiry() time.Time {
	switch {
	case k.mixed:
		return k.earliest
	case len(k.messages) > 0:
		return k.messages[0].Expires
	}
	return message.Never
}

// lookAtExpiry recomputes mixed and earliest.
func (k *kept) lookAtExpiry() {
	k.mixed, k.earliest = false, message.Never
	for i := range k.messages {
		expires := k.messages[i].Expires
		k.mixed = k.mixed || i > 0 && expires.Before(k.messages[i-1].Expires)
		if expires.Before(k.earliest) {
			k.earliest = expires
		}
	}
}

// cap drops messages until at most n are left: expired ones first, then the oldest. If all messages
// have the same lifetime, the oldest expires first, so no scan is needed.
func (k *kept) cap(n int, now time.Time) {
	for len(k.messages) > n {
		if k.messages[0].Expires.After(now) && !k.firstExpiry().After(now) {
			k.dropExpired(now)
			continue
		}
		k.dropFirst(1)
	}
}

// from returns the index of the first message with an ID of at least mid.
func (k *kept) from(mid int64) int {
	i, _ := slices.BinarySearchFunc(k.messages, mid, func(m message.Message, mid int64) int { return cmp.Compare(m.Mid, mid) })
	return i
}

// shrink reallocates the array if less than a quarter of it is in use.
func (k *kept) shrink() {
	if cap(k.room) > minShrink && 4*len(k.messages) < cap(k.room) {
		k.messages = slices.Clone(k.messages)
		k.room = k.messages[:0]
	}
}
