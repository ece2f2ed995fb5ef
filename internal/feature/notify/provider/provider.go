// Package provider sends one notification to one device through a push service, and classifies the
// answer. It implements APNs, FCM and Expo. Package webpush adds the provider for browsers.
package provider

import (
	"context"
	"net/http"
	"time"

	"gopush/internal/message"
)

// A Provider speaks the protocol of one push service. It is safe for concurrent use. Sending has
// two steps, so that the caller can confirm the registration after the slow one.
type Provider interface {
	// NewRequest returns the request for n, with GetBody set. It may wait for credentials, and for
	// the service's rate. Pass its error to Unsent.
	NewRequest(ctx context.Context, n *Notification) (*http.Request, error)
	// Send sends the request that NewRequest has returned for n. The context must have a deadline.
	Send(ctx context.Context, n *Notification, r *http.Request) Answer
}

// A Notification is what one device should show.
type Notification struct {
	Token string // the token of a phone, or the endpoint of a browser
	// PublicKey and AuthSecret are the keys of a browser.
	PublicKey, AuthSecret []byte

	// Message is nil if the notification only sets the badge.
	Message *message.Message
	// OmitsContent means that only the key and the ID of the message are sent, without Options.
	OmitsContent bool
	Options      []byte // the push's option "phone", as JSON; may be nil
	Badge        *int   // the number on the icon of an iOS app; nil leaves it unchanged
	// IsSeparate means that only a later version of the message replaces the notification.
	// Otherwise the next notification of the key does.
	IsSeparate bool
	// IsShort means that only the beginning of the text is sent, without Options and without a
	// link; see Answer.IsTooBig.
	IsShort bool

	TTL     time.Duration // how long the service keeps the notification; at least one second
	Urgency string        // the setting webpush.urgency
	// Priority only selects the connections for the request. The service does not learn it.
	Priority message.Priority
}

// Outcome classifies the result of a request. It is also the value of a label in the metrics.
type Outcome string

// These are the outcomes of a request.
const (
	Accepted Outcome = "accepted"
	Gone     Outcome = "gone"    // The registration has ended.
	Refused  Outcome = "refused" // Repeating the request would not help.
	Failed   Outcome = "failed"  // The request is repeated later.
)

// An Answer is the result of a request. Its texts contain neither tokens nor credentials.
type Answer struct {
	Outcome Outcome
	Status  int    // 0 if there was no response
	Reason  string // what the service has said about a failure, if anything
	Err     error  // nil if the request was accepted
	Remedy  string // what the operator should probably do, if that is known

	// RetryAfter is how long the device must get no further request after the outcome Failed. The
	// wait ends early when the app's Fingerprint changes.
	RetryAfter time.Duration
	// IsForThisOnly means that RetryAfter delays only this notification, and not the device.
	IsForThisOnly bool
	// IsTooBig means that the notification was refused for its size. The caller should send it once
	// more, with Notification.IsShort.
	IsTooBig bool
	// IsMismatch means that the token does not fit the app's settings. Either of them may be wrong,
	// so the outcome is Failed, but one such answer does not show that the service is failing.
	IsMismatch bool
	// GoneSince is when the token died, if the service says so. A later registration is kept.
	GoneSince time.Time
	// Ticket identifies an accepted notification whose final answer App.Receipts returns later.
	Ticket string
	// IsReceipt means that the answer comes from App.Receipts.
	IsReceipt bool
}
