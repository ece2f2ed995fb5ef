package client

import (
	"context"
	"errors"
	"time"

	"gopush/internal/message"
)

// Explanation says what became of a message. The texts are for people, and may change. The manual's
// page "Why a message did not arrive" describes the values of the other fields.
type Explanation struct {
	Key  string    `json:"key"`
	ID   string    `json:"id"`
	Time time.Time `json:"time"` // of the push
	// Outcome is "delivered", "late", "signal", "unconfirmed", "waiting", "gone", "not_stored",
	// "never_pushed" or "unknown". A delivered message has reached the client's machine, but only
	// Receipt shows whether the app has handled it.
	Outcome string   `json:"outcome"`
	Text    string   `json:"text"`
	Advice  string   `json:"do"`
	Events  []Step   `json:"events"`  // oldest first
	Similar []string `json:"similar"` // keys that the caller may have meant
	Missing []string `json:"missing"` // servers that did not answer

	// Receipt is "sent", "acknowledged" or "read" if all recipients have reached that state, and
	// otherwise empty.
	Receipt           string         `json:"receipt"`
	Receipts          []ReceiptState `json:"receipts"`
	MoreReceipts      bool           `json:"more_receipts"` // Receipts is incomplete
	Notifications     []Notification `json:"notifications"`
	MoreNotifications bool           `json:"more_notifications"` // Notifications is incomplete
}

// Step is something that happened to a message, or to a connection of its key.
type Step struct {
	Time time.Time `json:"time"`
	Node string    `json:"node"`
	Text string    `json:"text"`
}

// ReceiptState says how far a message has got with one device, or with any device of a user.
type ReceiptState struct {
	User   string    `json:"user"`
	Token  string    `json:"token"`  // identifies a token that has no user; it is not the token itself
	Device string    `json:"device"` // empty for the best state among the user's devices
	State  string    `json:"state"`  // "read", "acknowledged", "sent", "waiting", "missed" or "unknown"
	Time   time.Time `json:"time"`   // of the latest receipt, which may be for a later message
}

// Notification is an attempt to wake the users who have missed a message.
type Notification struct {
	State    string    `json:"state"` // "due", "queued", "accepted", "failed" or "stored"
	Via      string    `json:"via"`   // "phone", "webpush", "webhook" or "events"
	Receiver string    `json:"receiver"`
	Users    []string  `json:"users"`
	Message  string    `json:"message"` // the ID of the message that the notification shows
	Time     time.Time `json:"time"`
	Status   int       `json:"status"` // the receiver's HTTP status, if it has answered
	Error    string    `json:"error"`
}

// Why explains what became of the message of key with the given ID. If user is not empty, it
// considers only that user. Ask while the message is still stored, because less is known later.
func (p *Publisher) Why(ctx context.Context, key, id, user string) (Explanation, error) {
	op := newOperation("explain a message", "GET /v1/why", "")
	if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
		return Explanation{}, op.wrap(err)
	}
	if id == "" { // The server would list all messages of the key.
		return Explanation{}, op.wrap(errors.New("the ID is empty"))
	}
	return p.do[Explanation](ctx, op.withQuery(optional("key", key, "id", id, "user", user)))
}
