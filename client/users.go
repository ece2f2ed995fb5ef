package client

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"gopush/internal/message"
)

// UserStatus says whether a user is online.
type UserStatus struct {
	User   string `json:"user"`
	Online bool   `json:"online"` // the user has an open connection to some server
	// LastSeen is when the user last had a connection. It is zero if the servers do not remember one.
	LastSeen time.Time `json:"last_seen"`
}

// UserStatuses is the result of Publisher.UsersOnline.
type UserStatuses struct {
	Users []UserStatus `json:"users"` // in the order in which they were asked for
	// Missing lists the servers that did not answer. Users who are connected only to these servers
	// are reported as offline.
	Missing []string `json:"missing"`
	// LastSeenError says why the server could not read its store. Offline users then lack LastSeen.
	LastSeenError string `json:"last_seen_error"`
}

// UsersOnline returns the status of up to 10,000 users.
func (p *Publisher) UsersOnline(ctx context.Context, users ...string) (UserStatuses, error) {
	for i, user := range users {
		// Check here, because encoding/json would replace invalid UTF-8 and so name another user.
		if err := message.CheckUser(user); err != nil {
			return UserStatuses{}, fmt.Errorf("ask who is online: users[%d]: %w", i, err)
		}
	}
	op := newOperation("ask who is online", "POST /v1/users/online", "")
	return p.do[UserStatuses](ctx, op.withBody(object{"users": append([]string{}, users...)}))
}

// UserDetails is the result of Publisher.User. UserStatuses explains Missing and LastSeenError.
type UserDetails struct {
	UserStatus
	Connections   []Connection `json:"connections"` // the newest connections of the user
	Missing       []string     `json:"missing"`
	LastSeenError string       `json:"last_seen_error"`
	// ErasurePending means that the servers have not finished an erasure of the user yet.
	ErasurePending bool `json:"erasure_pending"`
}

// Connection is an open connection of a client.
type Connection struct {
	Client        string    `json:"client"` // the ID of the client, as in Sender.Client
	Node          string    `json:"node"`
	Address       string    `json:"address"`
	Protocol      string    `json:"speaks"`
	Connected     time.Time `json:"connected"`
	Keys          []string  `json:"keys"`          // some or all of the keys to which the client has subscribed
	Subscriptions int       `json:"subscriptions"` // the number of all those keys
}

// User returns the status and the connections of user.
func (p *Publisher) User(ctx context.Context, user string) (UserDetails, error) {
	return p.do[UserDetails](ctx, newOperation("describe user", "GET /v1/users/{user}", user))
}

// Disconnection is the result of closing the connections of a user or a key.
type Disconnection struct {
	Closed  int      `json:"closed"`  // number of connections
	Missing []string `json:"missing"` // servers that did not answer
}

// DisconnectUser closes the connections of user on all servers. Their tokens stay valid.
func (p *Publisher) DisconnectUser(ctx context.Context, user string) (Disconnection, error) {
	return p.DisconnectUserWith(ctx, user, DisconnectOptions{})
}

// DisconnectOptions are the options of Publisher.DisconnectUserWith.
type DisconnectOptions struct {
	Client string // closes only the connection with this client ID
	Code   int    // the code for Centrifuge SDKs, from 3000 to 4999
	Text   string // the text that goes with Code
}

// DisconnectUserWith is like DisconnectUser, but takes options.
func (p *Publisher) DisconnectUserWith(ctx context.Context, user string, o DisconnectOptions) (Disconnection, error) {
	query := optional("client", o.Client, "text", o.Text)
	if o.Code != 0 {
		query.Set("code", strconv.Itoa(o.Code))
	}
	return p.do[Disconnection](ctx, newOperation("disconnect user", "DELETE /v1/users/{user}/connections", user).withQuery(query))
}

// RevokeUser revokes all tokens that have been issued to user so far, including JWTs, and closes
// the user's connections. The user is not woken until the user sends a new token. Tokens that are
// issued after it has returned are valid. It takes about a second. The servers in
// Disconnection.Missing may not have applied it in full; call it again when they are back.
func (p *Publisher) RevokeUser(ctx context.Context, user string) (Disconnection, error) {
	return p.do[Disconnection](ctx, newOperation("revoke the tokens of user", "DELETE /v1/users/{user}/tokens", user))
}

// Erasure is the result of Publisher.EraseUser.
type Erasure struct {
	Closed  int `json:"closed"`  // number of connections
	Deleted int `json:"deleted"` // number of positions
	// Missing lists the servers that did not answer, or whose version cannot erase users. They may
	// store data of the user again, so call EraseUser again when they are back or upgraded.
	Missing []string `json:"missing"`
	// Pending means that the servers finish the erasure later; see UserDetails.ErasurePending.
	Pending bool   `json:"pending"`
	Warning string `json:"warning"` // names the namespaces whose keys remain
}

// EraseUser does what RevokeUser does, and deletes the user's positions in all keys, the time at
// which the user was last seen, and the user's own keys. The messages that the user has sent to
// other keys remain. Calling it again is safe.
func (p *Publisher) EraseUser(ctx context.Context, user string) (Erasure, error) {
	return p.do[Erasure](ctx, newOperation("erase user", "DELETE /v1/users/{user}", user))
}
