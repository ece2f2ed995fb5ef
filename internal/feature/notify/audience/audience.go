// Package audience decides whom a key wakes. No other package has rules for that.
//
// The members of a key are the users who have a position in it, those who have a browser's subscription
// for it, and those for whom it is reserved if they have a phone. A member is not woken while banned, or
// for a message that the member has acknowledged, seen, marked or muted.
//
// The owner of a personal inbox is always a member. In any inbox, only the read marker acknowledges.
//
// Package wake asks for the members when a deadline is due (members.go). Package send asks again before
// each request whether the device may still be notified (recheck.go and access.go). The methods take
// whole pages, and limit the time of each call of the store themselves.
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
	AwaitRevocations(ctx context.Context) error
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

// An Audience answers for all keys. It has no state, and is safe for concurrent use.
type Audience struct{ cfg Config }

// New returns an Audience.
func New(cfg Config) *Audience { return &Audience{cfg} }

// Sync makes later answers reflect every ban and acknowledgement so far. Call it after reading the
// deadlines, so that a leader that was frozen cannot apply old facts to a later message.
func (a *Audience) Sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	if err := a.cfg.Users.AwaitRevocations(ctx); err != nil {
		return fmt.Errorf("read the revocations of users: %w", err)
	}
	if err := a.cfg.Positions.Sync(ctx); err != nil {
		return fmt.Errorf("save positions: %w", err)
	}
	return nil
}

// IsBanned reports whether no key wakes user, because the user has not returned after a revocation.
func (a *Audience) IsBanned(ctx context.Context, user string) (bool, error) {
	banned, err := a.cfg.Users.Banned(ctx, []string{user})
	return len(banned) > 0, err
}

// Acknowledged returns the ID up to which each of the owners needs no notification.
func (a *Audience) Acknowledged(ctx context.Context, owners []positions.Owner) ([]int64, error) {
	syncCtx, cancel := context.WithTimeout(ctx, a.cfg.Timeout)
	defer cancel()
	_ = a.cfg.Positions.Sync(syncCtx) // If the store is full, the stored positions are still useful.
	return a.cfg.Positions.HighestOf(ctx, owners)
}

// Dismissals returns which of the owners in each query have seen, marked or muted its message.
func (a *Audience) Dismissals(ctx context.Context, queries []positions.DismissalQuery) ([][]positions.Dismissal, error) {
	return a.cfg.Positions.Dismissals(ctx, queries)
}
