package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"time"

	"gopush/internal/message"
)

// Position says up to which message a device has acknowledged a key, or a user has read it.
type Position struct {
	Acknowledged string `json:"acknowledged"` // the ID of that message, or "0-0" if there is none
	// Unread is the number of stored messages after the acknowledged one, except those that the
	// user has sent.
	Unread int `json:"unread"`
	// MoreUnread means that the server has stopped counting, so Unread is only a lower bound.
	MoreUnread bool `json:"more_unread"`
}

// DeviceReceipt is the position of one device, or the read marker of one user.
type DeviceReceipt struct {
	User   string `json:"user"`
	Token  string `json:"token"`  // identifies a token that has no user; it is not the token itself
	Device string `json:"device"` // empty for a read marker
	Position
	Time time.Time `json:"time"` // when the message was acknowledged; zero if none was
}

// MarkRead marks the messages of cfg.Key up to the given ID as read, for the user of cfg.Token on
// all devices. It returns the read marker, which never moves back. It uses the fields Addr, Key,
// Token, GetToken, TLS and Dial of cfg, and tries each address at most once. Repeating it is safe.
func MarkRead(ctx context.Context, cfg Config, id string) (Position, error) {
	p, err := callOnce(ctx, cfg, http.MethodPost, url.Values{"id": {id}})
	if err != nil {
		return Position{}, fmt.Errorf("mark %q as read: %w", cfg.Key, err)
	}
	return p, nil
}

// ReadMarker is like MarkRead, but only returns the read marker and the number of unread messages.
func ReadMarker(ctx context.Context, cfg Config) (Position, error) {
	p, err := callOnce(ctx, cfg, http.MethodGet, url.Values{})
	if err != nil {
		return Position{}, fmt.Errorf("get the read marker of %q: %w", cfg.Key, err)
	}
	return p, nil
}

// ListReceipts lists the positions and read markers in key. If user is not empty, it lists only
// those of that user.
func (p *Publisher) ListReceipts(ctx context.Context, key, user string) iter.Seq2[DeviceReceipt, error] {
	op := newOperation("list the receipts of", "GET /v1/keys/{key}/receipts", key)
	return p.list[DeviceReceipt](ctx, op.withQuery(optional("user", user, "limit", "1000")), "receipts", "after")
}

// Receipts is like ListReceipts, but returns all receipts at once.
func (p *Publisher) Receipts(ctx context.Context, key, user string) (all []DeviceReceipt, _ error) {
	for receipt, err := range p.ListReceipts(ctx, key, user) {
		if err != nil {
			return nil, err
		}
		all = append(all, receipt)
	}
	return all, nil
}

// MarkRead marks the messages of key up to the given ID as read for user, and returns the read
// marker. If id is empty, it marks all messages. The marker also makes the user a member of the
// key, whom later messages can wake.
func (p *Publisher) MarkRead(ctx context.Context, key, user, id string) (Position, error) {
	op := newOperation("mark messages as read in", "POST /v1/keys/{key}/receipts", key)
	return p.do[Position](ctx, op.withQuery(optional("user", user, "id", id)))
}

// Unread returns the read marker and the unread count of user in each of the keys, in their order.
func (p *Publisher) Unread(ctx context.Context, user string, keys ...string) (all []Position, _ error) {
	op := newOperation("count the unread messages of user", "POST /v1/users/{user}/unread", user)
	for _, key := range keys {
		// Check here, because encoding/json would replace invalid UTF-8 and so name another key.
		if err := message.CheckKey(key, message.MaxKeyBytes); err != nil {
			return nil, op.wrap(err)
		}
	}
	for group := range slices.Chunk(keys, maxNames) {
		page, err := p.do[struct{ Counts []Position }](ctx, op.withBody(object{"keys": group}))
		if err != nil {
			return nil, err
		}
		all = append(all, page.Counts...)
	}
	return all, nil
}

// Removal is the result of Publisher.RemoveReceipts.
type Removal struct {
	Deleted        int `json:"deleted"`         // number of positions
	DeletedWebPush int `json:"deleted_webpush"` // number of Web Push subscriptions
	// Missing lists the servers that did not answer, or whose version is too old. They may store a
	// position of the user again, so repeat the call when they are back or upgraded.
	Missing []string `json:"missing"`
}

// RemoveReceipts removes the positions, the read marker and the Web Push subscriptions of user in
// key, so that the user is no longer woken for its messages. See also RemoveFromKey.
func (p *Publisher) RemoveReceipts(ctx context.Context, key, user string) (Removal, error) {
	op := newOperation("forget receipts of", "DELETE /v1/keys/{key}/receipts", key)
	return p.do[Removal](ctx, op.withQuery(url.Values{"user": {user}}))
}

// ForgetReceipts is like RemoveReceipts, but returns only the number of removed positions. If a
// server has not answered, the error is an *Error with CodeUnknown.
func (p *Publisher) ForgetReceipts(ctx context.Context, key, user string) (int, error) {
	done, err := p.RemoveReceipts(ctx, key, user)
	if len(done.Missing) > 0 {
		text := fmt.Sprintf("the servers %q have not confirmed the removal; repeat it when they are back", done.Missing)
		err = fmt.Errorf("forget receipts of %q: %w", key, &Error{Status: http.StatusOK, Code: CodeUnknown, Message: text})
	}
	return done.Deleted, err
}

// RemoveFromKey removes user from key, as when a user leaves a room. It ends the user's
// subscriptions to the key on all servers, and then calls RemoveReceipts. Repeat it after an error,
// and if Removal.Missing is not empty.
//
// Stop signing tokens for the user and the key first. A token that the user already has stays valid
// until it expires, or until RevokeUser.
func (p *Publisher) RemoveFromKey(ctx context.Context, key, user string) (Removal, error) {
	op := newOperation("unsubscribe a user", "POST /api/unsubscribe", "")
	// The server would take an empty key for all keys, and an empty user for the anonymous clients.
	if err := cmp.Or(message.CheckKey(key, message.MaxKeyBytes), message.CheckUser(user)); err != nil {
		return Removal{}, op.wrap(err)
	}
	if _, err := p.do[commandResult](ctx, op.withBody(object{"user": user, "channel": key})); err != nil {
		return Removal{}, err
	}
	return p.RemoveReceipts(ctx, key, user)
}

// commandResult is a response of Centrifugo's server API, which reports errors with the status 200.
type commandResult struct{}

// UnmarshalJSON returns an *Error if the response has one.
func (*commandResult) UnmarshalJSON(body []byte) error {
	var response struct {
		Error struct {
			Code    int
			Message string
		}
	}
	if err := json.Unmarshal(body, &response); err != nil {
		return err
	}
	const internalError = 100 // It includes servers that did not answer.
	switch e := response.Error; e.Code {
	case 0:
		return nil
	case internalError:
		return &Error{Status: http.StatusOK, Code: CodeUnknown, Message: e.Message}
	default:
		return &Error{Status: http.StatusOK, Code: "refused", Message: e.Message}
	}
}
