// Package message defines the types that all other packages share: messages, their IDs, keys,
// pushes and results.
//
// The IDs of a key only ever increase. A key that passes CheckKey can be used in a log line, a URL
// and a stored record. The package does not depend on any protocol, store or clock.
package message

import (
	"context"
	"errors"
	"time"
)

// Form is the format of a payload.
type Form uint8

const (
	Opaque Form = 0 // bytes as the backend pushed them
	Fields Form = 1 // a list of fields and values, kept as its RESP array
)

// Values of Message.GID, for clients of gopush-cluster.
const (
	Private = 0
	Public  = 1
)

// Message is one message of one key. It is made once, when it is emitted or read from a
// store, and then shared by everything that sends it. Do not change it or its payload.
type Message struct {
	Key     string    // the key that the message was pushed to
	ID      int64     // message ID; strictly increasing within a key, see NextID
	Prev    int64     // ID of the key's previous stored message; 0 if none
	GID     int       // group ID for clients of gopush-cluster: Private or Public
	Expires time.Time // when the stored message expires; zero if it is unstored
	Form    Form
	Text    bool   // Payload is known to be UTF-8; false means unchecked
	Compact bool   // Payload is known to be CompactJSON in UTF-8; false means unchecked
	Payload []byte // shared, never changed
	Meta    *Meta  // the sender and tags; nil if there are none
}

// Stored reports whether m was stored for clients that are offline.
func (m *Message) Stored() bool { return !m.Expires.IsZero() }

// Never is the value of Message.Expires for a stored message that is kept until it is trimmed. It is
// a time more than 30,000 years ahead.
var Never = time.Unix(1<<40, 0)

// Push is a request to send Payload to the subscribers of Key.
type Push struct {
	Key string
	// The function that receives the Push keeps Payload, so it must never be modified.
	Payload []byte
	Form    Form
	Text    bool // Payload is known to be UTF-8; false means unchecked
	// Compact means that Payload is known to be CompactJSON in UTF-8, so it is delivered without
	// another scan. The links between nodes and the stores do not carry this field.
	Compact bool
	// ByNode means that the node itself has written the message, and no backend or client. Only such
	// a push may go to the key that the hub reserves for the node's events. The links between nodes do
	// not carry this field.
	ByNode bool
	// Priority is Normal unless the backend has stated one. A node that divides a request among the
	// owners of its keys also sets it, to the DefaultPriority of the whole request.
	Priority Priority
	GID      int
	Expire   time.Duration // how long to store the message for offline clients; 0 means unstored
	// IdemKey is the optional idempotency key. A repeated push with the same Key and IdemKey gets
	// the ID of the first push.
	IdemKey []byte
	IDs     IDRange // range in which the message ID must lie; zero lets the node choose the ID
	Trim    Trim    // old messages to remove when this message is stored; zero means none
	Meta    *Meta   // the sender and tags; nil if there are none
	// WakeAfter is the time within which users must acknowledge the message, or they are woken; see
	// Deadline. With 0, the key's namespace decides. With NoWake, nobody is woken.
	WakeAfter time.Duration
	// After, if it is not 0, is the ID that the key's last stored message must have. Otherwise the
	// push fails with ErrStreamChanged. The links between nodes do not carry this field.
	After int64
	// Schedule is nil unless the push is to be applied later.
	Schedule *Schedule
}

// MaxIdemKeyBytes is the maximum length of an idempotency key.
const MaxIdemKeyBytes = 255

// IDRange is the inclusive range of message IDs from First to Last. The zero value means all IDs.
type IDRange struct{ First, Last int64 }

// Trim selects the oldest stored messages of a key for removal.
type Trim struct {
	Keep  int   // if positive, keep this many messages; -1 removes all, even the new message
	MinID int64 // remove the messages with a lower ID
}

// Result is the outcome of a Push.
type Result struct {
	ID     int64 // the message ID; meaningless if Err is set
	Stored bool  // the message is stored durably, and survives a crash of the process
	// Duplicate means that a push with the same idempotency key was stored before. ID is the ID of
	// that push, and this push had no effect.
	Duplicate   bool
	Subscribers int   // number of connections that the message was posted to
	Err         error // nil, or one of the errors below, wrapped
	// Answer is the answer to a StreamRequest, which only package streams can decode.
	Answer string
}

// KeyInfo is a snapshot of the state of a key.
type KeyInfo struct {
	Subscribers int   // subscribed connections on this node
	Last        int64 // ID of the last stored message, even if it has expired; 0 if unknown
	Stored      int   // number of stored messages, including expired ones that await their removal
	First       int64 // ID of the oldest stored message, or 0; that message may have just expired
	Added       int64 // number of messages that were ever stored for the key
	Since       int64 // the store may have lost messages up to this ID without a trace
	// Exists means that a message was stored or a consumer group was created since the key was last
	// deleted.
	Exists   bool
	IsStream bool // the key is a stream; see StreamMark
}

// Errors of pushes and reads that callers may need to distinguish.
var (
	// ErrTooLarge means that the payload is larger than max_message_bytes.
	ErrTooLarge = errors.New("message too large")
	// ErrIdemKey means that the idempotency key is too long, or belongs to an unstored message and
	// so cannot be remembered.
	ErrIdemKey = errors.New("bad idempotency key")
	// ErrIDTooLow means that no ID in Push.IDs is above the key's last ID.
	ErrIDTooLow = errors.New("mid not above the last one")
	// ErrIDAhead means that the requested ID is too far ahead of the clock.
	ErrIDAhead = errors.New("mid too far ahead of the clock")
	// ErrUnavailable means that the store cannot be written or read now. Nothing was stored, and
	// the caller may try again later.
	ErrUnavailable = errors.New("store unavailable")
	// ErrUnreachable means that the node that owns the key cannot be reached. It wraps
	// ErrUnavailable.
	ErrUnreachable error = unreachable{}
	// ErrUnknown means that the store did not answer in time. The message may or may not be stored.
	ErrUnknown = errors.New("outcome unknown")
	// ErrSkipped means that the push was not attempted, because an earlier push to the same key in
	// the same call failed.
	ErrSkipped = errors.New("skipped")
)

// Errors with which a subscriber can be rejected.
var (
	// ErrUnknownKey means that tokens are required and none was ever registered for the key.
	ErrUnknownKey = errors.New("unknown key")
	// ErrToken means that the token is empty, wrong, expired or revoked.
	ErrToken = errors.New("token refused")
	// ErrWrongNode means that another node owns the key and this node does not relay it. A
	// *WrongNode wraps it and adds the owner's addresses.
	ErrWrongNode = errors.New("the key belongs to another node")
)

// WrongNode is an ErrWrongNode with the addresses of the key's owner.
type WrongNode struct {
	Key   string
	TCP   string // the owner's HOST:PORT for clients; "" if unknown
	Admin string // the owner's HOST:PORT for backends; "" if unknown
}

func (e *WrongNode) Error() string { return ErrWrongNode.Error() + ": " + e.TCP }

// Unwrap returns ErrWrongNode.
func (e *WrongNode) Unwrap() error { return ErrWrongNode }

type unreachable struct{}

func (unreachable) Error() string { return "the node that owns the key cannot be reached" }
func (unreachable) Unwrap() error { return ErrUnavailable }

// Exhausted is an ErrUnavailable whose cause is a limit of the node. Clients may see its text.
type Exhausted string

func (e Exhausted) Error() string { return ErrUnavailable.Error() + ": " + string(e) }

// Unwrap returns ErrUnavailable.
func (Exhausted) Unwrap() error { return ErrUnavailable }

// WithoutDetails returns err as a client may see it. It removes the cause from a failure of the
// store or of another node, because the cause can contain addresses, paths and user names.
func WithoutDetails(err error) error {
	if errors.As(err, new(Exhausted)) {
		return err
	}
	for _, kind := range []error{ErrUnreachable, ErrUnavailable, ErrUnknown, context.DeadlineExceeded} {
		if errors.Is(err, kind) {
			return kind
		}
	}
	return err
}
