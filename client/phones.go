package client

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"time"
)

// Phone is a phone or a browser that gets notifications for all keys of its user.
type Phone struct {
	ID      string    `json:"id"`      // see PhoneID
	App     string    `json:"app"`     // the name of a phone_app; empty for a browser
	Service string    `json:"service"` // "apns", "fcm", "expo" or "webpush"
	Token   string    `json:"token"`   // a short part of the token, or the host of a push service
	Renewed time.Time `json:"renewed,omitzero"`
	Expires time.Time `json:"expires,omitzero"`
}

// PhoneID returns the ID of the phone with the given token, or of the browser with that endpoint.
func PhoneID(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }

// PhoneAddress has App and Token, or is decoded from the JSON of a browser's PushSubscription.
type PhoneAddress struct {
	App   string `json:"app,omitempty"`   // the name of a phone_app
	Token string `json:"token,omitempty"` // the token that APNs, FCM or Expo has given to the app

	Endpoint string            `json:"endpoint,omitempty"`
	Keys     map[string]string `json:"keys,omitempty"`

	// SignedIn says that the user has just signed in. Without it, a user whose tokens were revoked
	// is not notified until a client sends a new token.
	SignedIn bool `json:"signed_in,omitempty"`
}

// PhoneRegistration is the result of Publisher.AddPhone.
type PhoneRegistration struct {
	ID      string    `json:"id"`
	Secret  string    `json:"secret"` // lets the app remove the registration after signing out
	Expires time.Time `json:"expires"`
	Warning string    `json:"warning"` // why messages will not notify the phone; usually empty
}

// AddPhone registers or renews a phone for user. Any other user loses that phone.
func (p *Publisher) AddPhone(ctx context.Context, user string, phone PhoneAddress) (PhoneRegistration, error) {
	return p.do[PhoneRegistration](ctx, newOperation("add a phone of user", "POST /v1/users/{user}/phones", user).withBody(phone))
}

// Phones lists the phones of user.
func (p *Publisher) Phones(ctx context.Context, user string) iter.Seq2[Phone, error] {
	return p.list[Phone](ctx, newOperation("list the phones of user", "GET /v1/users/{user}/phones", user), "phones", "after")
}

// RemovePhone removes the phone of user with the given ID, and reports whether it has existed.
func (p *Publisher) RemovePhone(ctx context.Context, user, id string) (bool, error) {
	return p.removeByID(ctx, newOperation("remove a phone of user", "DELETE /v1/users/{user}/phones", user), id)
}

// RemoveAllPhones removes all phones of user, and returns their number.
func (p *Publisher) RemoveAllPhones(ctx context.Context, user string) (int, error) {
	done, err := p.do[struct{ Removed int }](ctx, newOperation("remove the phones of user", "DELETE /v1/users/{user}/phones", user))
	return done.Removed, err
}

// removeByID calls a route that would remove everything if it got no ID.
func (p *Publisher) removeByID(ctx context.Context, op operation, id string) (bool, error) {
	if id == "" {
		return false, op.wrap(errors.New("the ID is empty"))
	}
	done, err := p.do[struct{ Removed int }](ctx, op.withQuery(url.Values{"id": {id}}))
	return done.Removed > 0, err
}

// UserPhone is a phone to import.
type UserPhone struct {
	User  string `json:"user"`
	App   string `json:"app"`
	Token string `json:"token"`
}

// PhoneImport is the result of Publisher.ImportPhones.
type PhoneImport struct {
	Imported int `json:"imported"`
	Skipped  int `json:"skipped"` // the number of tokens that were registered already
	Refused  []struct {
		Index   int    `json:"index"` // the index of the phone in the argument
		Message string `json:"message"`
	} `json:"refused"`
	Warning string `json:"warning"` // why messages will not notify some phones; usually empty
}

// ImportPhones registers any number of phones, except those that are registered already. After an
// error, it is safe to repeat the whole call.
func (p *Publisher) ImportPhones(ctx context.Context, phones []UserPhone) (total PhoneImport, _ error) {
	op, start := newOperation("import phones", "POST /v1/phones/import", ""), 0
	for group := range slices.Chunk(phones, 1000) {
		done, err := p.do[PhoneImport](ctx, op.withBody(object{"phones": group}))
		if err != nil {
			return total, err
		}
		for i := range done.Refused {
			done.Refused[i].Index += start
		}
		total.Imported += done.Imported
		total.Skipped += done.Skipped
		total.Refused = append(total.Refused, done.Refused...)
		total.Warning = cmp.Or(total.Warning, done.Warning)
		start += len(group)
	}
	return total, nil
}

// PhoneTest is a push service's answer to a test notification. Its Phone has no times.
type PhoneTest struct {
	Phone
	Outcome string `json:"outcome"`          // "accepted", "gone", "refused" or "failed"
	Status  int    `json:"status,omitempty"` // the service's HTTP status, if it has answered
	Reason  string `json:"reason,omitempty"` // the service's word, such as BadDeviceToken
	Error   string `json:"error,omitempty"`
	Remedy  string `json:"remedy,omitempty"`
}

// TestPhones sends a test notification to each phone of user, and waits for the services' answers.
func (p *Publisher) TestPhones(ctx context.Context, user string) ([]PhoneTest, error) {
	op := newOperation("test the phones of user", "POST /v1/users/{user}/phones/test", user)
	op.atMostOnce, op.waits = true, true
	done, err := p.do[struct{ Results []PhoneTest }](ctx, op)
	return done.Results, err
}
