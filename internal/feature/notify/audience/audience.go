// Package audience decides which users are woken by the messages of a key. To wake a user means to
// notify the user's devices, or the backend, of a message that the user has not acknowledged in
// time. All rules for choosing these users are in this package.
//
// Only the members of a key are woken. A user is a member if the user has a position in the key, or
// if one of the user's browsers has a Web Push subscription for the key. A user who has a phone is
// also a member of the keys that are reserved for that user. The owner of a personal inbox is
// always a member.
//
// A banned member is not woken. Nor is a member woken for a message that the member has
// acknowledged, seen, marked or muted. In an inbox, a message counts as acknowledged only when the
// user's read marker has reached it, and not when a device has received it.
//
// Package wake asks for the members of a key when the deadline of a message is due (members.go).
// Before each request to a push service, package send asks whether the device may still be notified
// (recheck.go and access.go). The methods handle many keys or devices in one call, and set their
// own timeout for each call of the store.
package audience

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/access/authority"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/positions"
)

// Users is the part of users.Service that the package uses.
type Users interface {
	AwaitNewRevocations(ctx context.Context) error
	Banned(ctx context.Context, users []string) ([]string, error)
}

// Config configures an Audience. All fields are required.
type Config struct {
	Devices   *devices.Service
	Positions *positions.Service
	Users     Users
	Authority *authority.Authority
	Tokens    interface {
		Token(ctx context.Context, key string, hash [32]byte) (lifetime time.Duration, expires time.Time, found bool, err error)
	}
	Timeout time.Duration // for one step
}

// An Audience finds the users to wake for any key. It has no state, and is safe for concurrent use.
type Audience struct{ cfg Config }

// New returns an Audience.
func New(cfg Config) *Audience { return &Audience{cfg} }

// Sync makes later answers reflect every ban and acknowledgement so far. Call it after reading the
// deadlines, so that a leader that was frozen cannot apply old facts to a later message.
func (a *Audience) Sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	if err := a.cfg.Users.AwaitNewRevocations(ctx); err != nil {
		return fmt.Errorf("read the revocations of users: %w", err)
	}
	if err := a.cfg.Positions.Sync(ctx); err != nil {
		return fmt.Errorf("save positions: %w", err)
	}
	return nil
}

// IsBanned reports whether the tokens of user were revoked, and the user has not signed in since.
// Such a user is not woken for any key.
func (a *Audience) IsBanned(ctx context.Context, user string) (bool, error) {
	banned, err := a.cfg.Users.Banned(ctx, []string{user})
	return len(banned) > 0, err
}

// Acknowledged returns the ID up to which each of the owners needs no notification.
func (a *Audience) Acknowledged(ctx context.Context, owners []positions.Owner) ([]int64, error) {
	syncCtx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	// If the store is full, the stored positions are still useful.
	_ = a.cfg.Positions.Sync(syncCtx)
	return a.cfg.Positions.HighestOf(ctx, owners)
}

// Dismissals returns which of the owners in each query have seen, marked or muted its message.
func (a *Audience) Dismissals(ctx context.Context, queries []positions.DismissalQuery) ([][]positions.Dismissal, error) {
	return a.cfg.Positions.Dismissals(ctx, queries)
}
