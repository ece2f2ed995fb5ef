package memory

import (
	"cmp"
	"slices"
	"time"

	"gopush/internal/message"
)

// storedMessage is a message without its key. Most messages then have only one pointer that the
// garbage collector must follow, which is the payload.
type storedMessage struct {
	Payload  []byte
	Meta     *message.Meta
	Expires  time.Time // in UTC, which needs no pointer to a location
	ID, Prev int64
	GID      int
	Form     message.Form
	Text     bool
}

// withKey returns the complete message.
func (m *storedMessage) withKey(key string) message.Message {
	return message.Message{
		Key:     key,
		ID:      m.ID,
		Prev:    m.Prev,
		GID:     m.GID,
		Expires: m.Expires,
		Form:    m.Form,
		Text:    m.Text,
		Payload: m.Payload,
		Meta:    m.Meta,
	}
}

// messageList contains the messages of a key, oldest first. Appending a message and dropping the
// oldest take amortized constant time. messages is a window that slides through an array, and is
// copied back to the start when it reaches the end.
//
//	array    |               |          (len 0)
//	messages |    |a b c d e |
type messageList struct {
	messages       []storedMessage // sorted by ID
	array          []storedMessage // empty slice at the start of the array of messages
	hasMixedExpiry bool            // some message may expire before an older one
	// earliest is a time before which no message expires. Until then, sweeps skip the list.
	earliest time.Time
	bytes    int // sum of sizeOf over all messages
}

// minShrinkCapacity is the capacity up to which an array is never replaced by a smaller one.
const minShrinkCapacity = 64

// add appends m.
func (k *messageList) add(m *message.Message) {
	stored := storedMessage{
		ID:      m.ID,
		Prev:    m.Prev,
		GID:     m.GID,
		Expires: m.Expires.UTC(),
		Form:    m.Form,
		Text:    m.Text,
		Payload: m.Payload,
		Meta:    m.Meta,
	}
	k.bytes += sizeOf(&stored)
	if n := len(k.messages); n > 0 && m.Expires.Before(k.messages[n-1].Expires) {
		k.hasMixedExpiry = true
	}
	if len(k.messages) == 0 || m.Expires.Before(k.earliest) {
		k.earliest = stored.Expires
	}
	if n := len(k.messages); n == cap(k.messages) && 4*n <= 3*cap(k.array) {
		moved := append(k.array, k.messages...)
		clear(moved[n:cap(moved)])
		k.messages = moved
	}
	grows := len(k.messages) == cap(k.messages)
	k.messages = append(k.messages, stored)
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
	if id > 0 && len(k.messages) > 0 && k.messages[0].ID < id {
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
func (k *messageList) dropIf(f func(*storedMessage) bool) {
	k.messages = slices.DeleteFunc(k.messages, func(m storedMessage) bool {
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
	if len(k.messages) == 0 || k.earliest.After(now) {
		return
	}
	expired := func(m *storedMessage) bool { return !m.Expires.After(now) }
	if !k.hasMixedExpiry {
		n := 0
		for n < len(k.messages) && expired(&k.messages[n]) {
			n++
		}
		k.dropFirst(n)
		if len(k.messages) > 0 {
			k.earliest = k.messages[0].Expires
		}
		return
	}
	k.dropIf(expired)
	k.recomputeExpiry()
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
		if k.messages[0].Expires.After(now) && !k.earliest.After(now) {
			k.dropExpired(now)
			continue
		}
		k.dropFirst(1)
	}
}

// search returns the index of the first message with an ID of at least id.
func (k *messageList) search(id int64) int {
	i, _ := slices.BinarySearchFunc(k.messages, id, func(m storedMessage, id int64) int { return cmp.Compare(m.ID, id) })
	return i
}

// shrink reallocates the array if less than a quarter of it is in use.
func (k *messageList) shrink() {
	if cap(k.array) > minShrinkCapacity && 4*len(k.messages) < cap(k.array) {
		k.messages = slices.Clone(k.messages)
		k.array = k.messages[:0]
	}
}
