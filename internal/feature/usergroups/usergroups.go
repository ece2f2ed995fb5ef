// Package usergroups gives each user their own consumer groups in a key, so that no member of a
// room can take messages away from another member or from a backend.
//
// A user's group is stored under its name, a control character and the user's ID. No command can
// contain that character, so nobody else can name the group.
//
// A group without a user is a shared group. Backends and anonymous clients use those. A user who
// names a shared group gets a copy of it, because in data from before 0.4.0, the groups of users
// are stored as shared groups too.
package usergroups

import (
	"context"
	"hash/maphash"
	"slices"
	"strings"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/message"
	"gopush/internal/store"
)

const separator = store.UserSeparator

// StoredName returns the name under which the store keeps a user's group. If user is empty, that is
// the name of the shared group.
func StoredName(name, user string) string {
	if user == "" {
		return name
	}
	return name + separator + user
}

// Split is the inverse of StoredName.
func Split(stored string) (name, user string) {
	name, user, _ = strings.Cut(stored, separator)
	return name, user
}

// DeviceOf returns the device whose position an XACK moves, for a group with the given name.
func DeviceOf(name string) string {
	if message.CheckDevice(name) != nil {
		return message.DefaultDevice
	}
	return name
}

// Config holds the parts of the node that a Service needs.
type Config struct {
	Groups       store.Groups
	Items        store.Items
	Quota        *quota.Limiter // may be nil
	StoreTimeout time.Duration
	Limits       func() Limits // returns the current limits
}

// Limits holds the settings that a reload can change.
type Limits struct {
	// MaxPerKey is the number of groups that one user may have in one key.
	MaxPerKey int
	// Keep is how long Service.Erase can find a group after its last use.
	Keep time.Duration
}

// Service keeps the consumer groups of users. It is safe for concurrent use.
type Service struct {
	cfg     Config
	seed    maphash.Seed
	renewed renewals
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, seed: maphash.MakeSeed()} }

// ForClient returns the groups as a client sees them, and charges the client for what it adds. A
// client without a user sees the shared groups.
func (s *Service) ForClient(client quota.Owner) store.Groups {
	groups := quota.ChargedGroups{Groups: s.cfg.Groups, Limiter: s.cfg.Quota, Owner: client}
	if client.User == "" {
		return anonymousView{groups}
	}
	return newUserView(s, groups, client.User)
}

// anonymousView implements store.Groups with the shared groups.
type anonymousView struct{ store.Groups }

func (v anonymousView) GroupsOf(ctx context.Context, key string) ([]message.Group, error) {
	all, err := v.Groups.GroupsOf(ctx, key)
	return slices.DeleteFunc(all, func(g message.Group) bool { return !store.IsSharedGroup(g.Name) }), err
}

// ForBackend returns the groups as a backend sees them.
func (s *Service) ForBackend() store.Groups { return newBackendView(s.cfg.Groups) }
