// Package events keeps the events for the backend, such as "user.online". An event is a stored JSON
// message of the key [Key], so it is as durable as any message, and a backend can read it with any
// protocol. Package webhook is one more reader of that key.
//
//	any node: Log.Append ──> link ──> the leader: hub ──> store ──> SSE, XREAD, webhook
//
// The leader is the node that owns the key. It is the only node that pushes events. They never
// travel between nodes as pushes, so the hub can refuse all other pushes to the key, including
// those that another node forwards.
//
// The leader's work in progress is not cancelled when another node takes over, because that would
// only repeat more messages.
package events

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Key is the key that holds the events.
const Key = "$gopush:events"

// MaxStored is the most events that the key holds. Package keeper applies the other limits.
const MaxStored = 1_000_000

// MaxBytes is the maximum size of an event as JSON.
const MaxBytes = 512 << 10

// ErrInvalid means that an event cannot be encoded or is too large.
var ErrInvalid = errors.New("invalid event")

// Event is a notification for the backend, for example that a user has come online.
type Event struct {
	// ID identifies the event. Derive it with NewID from whatever makes the event unique, so that it
	// is the same when the event is appended again, on any node.
	ID string
	// IdemKey is the idempotency key with which the event is stored. The default is the ID.
	IdemKey string
	Type    string
	Time    time.Time
	// Fields holds the rest of the event's JSON object. It is nil, or a value that package json
	// encodes as an object without the fields "id", "type" and "time".
	Fields any
}

// NewID returns an event ID that depends only on the given parts.
func NewID(parts ...string) string {
	var text []byte
	for _, part := range parts {
		text = append(binary.AppendUvarint(text, uint64(len(part))), part...)
	}
	sum := sha256.Sum256(text)
	return "evt_" + hex.EncodeToString(sum[:16])
}

// FormatTime formats t as events do: in RFC 3339, in UTC, with milliseconds.
func FormatTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// header holds the JSON fields that all events share.
type header struct {
	ID   string `json:"id"`
	Type string `json:"type"`
	Time string `json:"time"`
}

// maxIDBytes is the maximum length of an ID, which also serves as an idempotency key.
const maxIDBytes = 255

// Encode returns the event as a JSON object on one line, or an error that wraps ErrInvalid.
func (e *Event) Encode() ([]byte, error) {
	if e.ID == "" || len(e.ID) > maxIDBytes || e.Type == "" {
		return nil, fmt.Errorf("%w: it needs a type, and an ID of 1 to %d bytes", ErrInvalid, maxIDBytes)
	}
	text, err := json.Marshal(header{e.ID, e.Type, FormatTime(e.Time)})
	if err != nil || e.Fields == nil {
		return text, err
	}
	fields, err := json.Marshal(e.Fields)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	case fields[0] != '{':
		return nil, fmt.Errorf("%w: its fields are not a JSON object", ErrInvalid)
	case len(text)+len(fields) > MaxBytes:
		return nil, fmt.Errorf("%w: it is larger than %d bytes", ErrInvalid, MaxBytes)
	case len(fields) == len("{}"):
		return text, nil
	}
	return append(append(text[:len(text)-1], ','), fields[1:]...), nil
}

// Summary holds the members of an encoded event that its readers in the node need.
type Summary struct{ ID, Type, Group, Key, Priority string }

// Summarize reports whether payload is an encoded event, and returns its summary. The key may hold
// other messages, which backends have pushed while events were off.
func Summarize(payload []byte) (s Summary, isEvent bool) {
	err := json.Unmarshal(payload, &s)
	return s, err == nil && s.ID != "" && s.Type != ""
}
