package client

import (
	"encoding/json"
	"fmt"
	"time"
)

// Event is an event for the backend: a *UserEvent, *KeyEvent, *UnacknowledgedEvent,
// *AbandonedEvent, *PhoneEvent or *LostEvent. An event of any other type is an *EventHeader.
type Event interface {
	Header() EventHeader
}

// EventHeader has the fields that all events have.
type EventHeader struct {
	ID   string    `json:"id"` // stays the same if the event is sent again
	Type string    `json:"type"`
	Time time.Time `json:"time"`
}

// Header returns h.
func (h *EventHeader) Header() EventHeader { return *h }

// UserEvent has the type "user.online" or "user.offline".
type UserEvent struct {
	EventHeader
	User string `json:"user"`
}

// KeyEvent has the type "key.occupied" or "key.vacated".
type KeyEvent struct {
	EventHeader
	Key string `json:"key"`
}

// UnacknowledgedEvent reports that users have not acknowledged a message within Push.WakeAfter.
type UnacknowledgedEvent struct {
	EventHeader
	Key     string            `json:"key"`
	Message string            `json:"message"` // the ID of the message
	Last    string            `json:"last"`    // the ID of the last message that the event covers
	Users   []string          `json:"users"`   // empty if the server knows no user in the key
	Sender  string            `json:"sender"`  // the user who published the message, or ""
	Size    int               `json:"size"`    // the length of the payload in bytes
	Payload json.RawMessage   `json:"msg"`     // nil unless it is UTF-8 of at most 2,048 bytes
	Preview string            `json:"preview"` // the beginning of a longer payload
	Version string            `json:"version"` // the ID of the edit, if the message was edited
	Tags    map[string]string `json:"tags"`
	// Priority is that of the push. It is also Low for large batches and large rooms.
	Priority Priority `json:"priority,omitempty"`
}

// AbandonedEvent reports that StreamConfig.WriterTimeout has closed a stream.
type AbandonedEvent struct {
	EventHeader
	Key       string    `json:"key"`
	Size      int64     `json:"size"` // in bytes
	LastWrite time.Time `json:"last_write"`
}

// PhoneEvent has the type "phone.moved" if another user has registered a phone, or "phone.removed"
// if a push service has reported that its token is dead.
type PhoneEvent struct {
	EventHeader
	Phone        string `json:"phone"` // see PhoneID
	App          string `json:"app"`
	Token        string `json:"token"` // a short part of the token
	User         string `json:"user"`
	PreviousUser string `json:"previous_user"`
	Reason       string `json:"reason"`
}

// LostEvent reports that the backend has missed events.
type LostEvent struct {
	EventHeader
	Reason string `json:"reason"` // "removed", "too_large", "client_limit" or "store_loss"
	After  string `json:"after"`  // the ID before the missed events, if it is known
	Last   string `json:"last"`   // the ID of the last missed event, if it is known
	Group  string `json:"group"`  // the consumer group that has missed the events, or ""
}

// ParseEvent decodes an event, such as the payload of a message of the key $gopush:events.
func ParseEvent(data []byte) (Event, error) {
	var event Event = new(EventHeader)
	_ = json.Unmarshal(data, event) // The second call below reports the same error.
	switch event.Header().Type {
	case "user.online", "user.offline":
		event = new(UserEvent)
	case "key.occupied", "key.vacated":
		event = new(KeyEvent)
	case "message.unacknowledged":
		event = new(UnacknowledgedEvent)
	case "stream.abandoned":
		event = new(AbandonedEvent)
	case "phone.moved", "phone.removed":
		event = new(PhoneEvent)
	case "events.lost":
		event = new(LostEvent)
	}
	if err := json.Unmarshal(data, event); err != nil {
		return nil, fmt.Errorf("parse an event: %w", err)
	}
	return event, nil
}
