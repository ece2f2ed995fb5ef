package quota

import (
	"time"

	"gopush/internal/store"
)

// These constants are the bytes that a store needs for an object, besides names and contents. They
// were measured with Redis, which needs the most. Redis also repeats the name of a key or a set in
// several of its own keys, which is why the functions below count some names two or three times.
const (
	// messageOverhead also keeps tiny messages from being almost free under client_publish_bytes.
	messageOverhead = 256
	recordOverhead  = 400  // the record of a key, which outlives its messages
	streamOverhead  = 4800 // a key that has messages, for which Redis allocates 4 KiB at once
	itemOverhead    = 900  // an item that is alone in its set
	groupOverhead   = 700  // a consumer group or a consumer
	pendingOverhead = 128  // a pending entry
)

// Object describes something that is stored for a client: its size, and where the ledger can look
// whether it still exists. The functions of this file return objects.
type Object struct {
	kind  Kind
	key   string // the key that the status names; may be empty
	bytes int
	place place
}

// Item returns the object for a store item that belongs to key, which may be empty. The object
// exists as long as the item does, however often the item is renewed.
func Item(kind Kind, key string, it *store.Item) Object {
	return Object{
		kind:  kind,
		key:   key,
		bytes: itemOverhead + 3*(len(it.Set)+len(it.Name)) + len(it.Value),
		place: place{Form: formItem, Set: rawString(it.Set), Name: rawString(it.Name)},
	}
}

// messageObject returns the object for a message that is about to be appended to key.
func messageObject(key string, bytes int, expire time.Duration) Object {
	return Object{
		kind:  Messages,
		key:   key,
		bytes: bytes,
		place: place{Form: formMessage, Key: key, Expires: time.Now().Add(expire)},
	}
}

// Timed returns the object for data of the given size that the store keeps for a fixed time, such
// as an idempotency key.
func Timed(kind Kind, key string, bytes int, keep time.Duration) Object {
	return Object{
		kind:  kind,
		key:   key,
		bytes: messageOverhead + bytes,
		place: place{Form: formTimed, Expires: time.Now().Add(keep)},
	}
}

// wakeUpObject returns the object for what remains of a wake-up, which notifies a user of a message
// that has not been acknowledged within the given delay (the setting wake_after). The webhook's
// result and the idempotency key of its event stay for a day. A key has about one wake-up in each
// delay, however many messages it gets.
func wakeUpObject(key string, delay time.Duration) Object {
	const overhead, keep = 500, 24 * time.Hour
	return Object{
		kind:  Deadlines,
		key:   key,
		bytes: overhead + 3*len(key),
		place: periodicPlace(key, delay, delay+keep),
	}
}

// claimObject returns the object for the claim with which a node becomes the owner of a key in a
// shared store. Even an unstored message needs one.
func claimObject(key string) Object {
	const keep = 7 * 24 * time.Hour
	return Object{
		kind:  Claims,
		key:   key,
		bytes: messageOverhead + len(key),
		place: periodicPlace(key, keep, keep),
	}
}

// periodicPlace returns the place of something that a key gets once in each period, and that the
// store then keeps for a fixed time. All charges within one period mean the same object.
func periodicPlace(key string, period, keep time.Duration) place {
	now := time.Now()
	periodNumber := now.UnixNano() / int64(period)
	return place{Form: formTimed, Key: key, From: periodNumber, Expires: now.Add(keep)}
}

// keyRecord returns the object for the record that a store keeps for each key.
func keyRecord(kind Kind, key string) Object {
	return Object{
		kind:  kind,
		key:   key,
		bytes: recordOverhead + 2*len(key),
		place: place{Form: formRecord, Key: key},
	}
}

// keyStream returns the object for the space that a key takes as soon as it has a message.
func keyStream(key string) Object {
	return Object{
		kind:  Messages,
		key:   key,
		bytes: streamOverhead + len(key),
		place: place{Form: formStream, Key: key},
	}
}

// groupObject returns the object for a consumer group. The name is the one that the store knows.
func groupObject(key, group string) Object {
	return Object{
		kind:  Groups,
		key:   key,
		bytes: groupOverhead + 3*(len(key)+len(group)),
		place: place{Form: formGroup, Key: key, Set: rawString(group)},
	}
}

// consumerObject returns the object for a consumer of a group.
func consumerObject(key, group, consumer string) Object {
	return Object{
		kind:  Groups,
		key:   key,
		bytes: groupOverhead + len(group) + 3*len(consumer),
		place: place{Form: formConsumer, Key: key, Set: rawString(group), Name: rawString(consumer)},
	}
}

// pendingObject returns the object for n pending entries of a group, with IDs in the inclusive
// range from first to last. Unlike other objects, it must be charged after it has been stored.
func pendingObject(key, group string, first, last int64, n int) Object {
	return Object{
		kind:  Groups,
		key:   key,
		bytes: n * pendingOverhead,
		place: place{Form: formPending, Key: key, Set: rawString(group), From: first, To: last},
	}
}
