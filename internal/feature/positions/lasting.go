package positions

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/store"
)

// What a user has read stays read. So a mark lasts as long as its message, and a read marker at
// least as long as the messages that it covers. If that is longer than the user's list of keys
// lasts, the key is also listed in the user's mutedSet, where the erasure of the user finds it.
//
// In an inbox, two more facts outlast Limits.Keep:
//
//   - An enrolment, which is a user's read marker in a shared inbox, also lasts as long as the
//     registration of a phone, and each registration renews it. It must expire eventually, because
//     every node keeps a ban in memory for as long as the user has positions.
//   - A mute without an end never expires, so it can outlast its read marker. Its key is therefore
//     listed in the user's mutedSet, where the erasure of the user finds it.

// mutedSetPrefix is followed by the same hash as userSetPrefix. The names of the items are keys.
const mutedSetPrefix = "receipts:muted:"

func mutedSet(user string) string {
	return mutedSetPrefix + strings.TrimPrefix(userSet(user), userSetPrefix)
}

func (c *Config) isInbox(key string) bool { return c.Access().Namespaces.For(key).IsInbox }

// renewalPeriod returns the age at which a position is written again when its client reconnects.
// Positions and marks last that much longer than Limits.Keep, so a skipped write never makes them
// expire early.
func (c *Config) renewalPeriod() time.Duration { return min(c.Limits().Keep/90, 24*time.Hour) }

// keep returns how long the position of a device lasts after it was written.
func (c *Config) keep() time.Duration { return c.Limits().Keep + c.renewalPeriod() }

// keepOf returns how long a position lasts at least after it was written.
func (c *Config) keepOf(at slot) time.Duration {
	switch {
	case !at.holder.IsReadMarker():
		return c.keep()
	case at.holder.User != "" && c.Access().IsSharedInbox(at.key):
		return max(c.keep()+devices.PhoneKeep, c.keepOfMarks(at.key))
	}
	return c.keepOfMarks(at.key)
}

// isStale reports whether a stored position is due for renewal. The argument "owned" is the number
// of stored positions of the same user or token in the key, including this one.
func (c *Config) isStale(at slot, stored record, owned int) bool {
	now, period := c.Now(), c.renewalPeriod()

	// registry.limitDevices evicts the device that was written longest ago. Near that limit, the
	// writes must therefore show which devices are in use.
	if owned > c.Limits().MaxDevices/2 {
		period = min(period, time.Hour)
	}
	return stored.expires.Before(now.Add(c.keepOf(at) - period))
}

// isRecentlyErased reports whether each subscription of user must write its position. Only a write
// tells EraseUnused that the user has returned to a key. Mere reads must not write, because the
// node and backends also read the keys to which the user has not returned.
func (c *Config) isRecentlyErased(user string) bool {
	return c.ErasedAt != nil && c.ErasedAt(user).After(c.Now().Add(-c.renewalPeriod()))
}

// LongestKeep returns how long an unused position can last, unless messages extend its life.
func (s *Service) LongestKeep() time.Duration {
	return s.cfg.keep() + devices.PhoneKeep + checkPeriod
}

// keepOfMarks returns how long the marks that concern a whole key last at least after they were
// written. In an inbox, that covers the usual lifetime of a message.
func (c *Config) keepOfMarks(key string) time.Duration {
	access := c.Access()
	hasPersonalPrefix := access.PersonalPrefix != "" && strings.HasPrefix(key, access.PersonalPrefix)
	if hasPersonalPrefix || access.Namespaces.For(key).IsInbox {
		return max(c.keep(), access.Namespaces.ExpireOf(key)+c.renewalPeriod())
	}
	return c.keep()
}

// lastingKeyItem returns the item that lists a key in mutedSet until the given Unix millisecond.
// That time is also the version, so no write shortens the item's life. The item of a permanent mute
// is never overwritten by this one, because its version is in microseconds and thus higher. This
// item always has an expiry, because KeptUntil ignores items without one.
func lastingKeyItem(at slot, until int64) store.Item {
	until = min(until, store.NeverMilli-1)
	return store.Item{Set: mutedSet(at.holder.User), Name: at.key, Version: until, Expires: time.UnixMilli(until)}
}

// neededUntil returns the Unix millisecond at which all marked messages have expired.
func (ms Marks) neededUntil() (until int64) {
	for name, m := range ms {
		if name.id != 0 {
			until = max(until, m.until)
		}
	}
	return until
}

// evictionRank returns 1 for an inbox, and 0 for any other key. When a user exceeds Limits.MaxKeys,
// inboxes are thus removed last. A muted inbox is rarely used, and would otherwise be removed
// early.
func (r *registry) evictionRank(key string) int {
	if r.cfg.isInbox(key) {
		return 1
	}
	return 0
}

// RenewEnrolments makes the enrolments of user outlast a phone that is registered now.
func (s *Service) RenewEnrolments(ctx context.Context, user string) error {
	access := s.cfg.Access()
	if !access.Namespaces.HasInboxes() {
		return nil
	}
	keys, err := s.KeysOf(ctx, user)
	keys = slices.DeleteFunc(keys, func(key string) bool { return !access.IsSharedInbox(key) })
	if err != nil || len(keys) == 0 {
		return err
	}
	err = parallel.Each(len(keys), concurrentMarkReads, func(i int) error {
		_, err := s.Load(ctx, grant.OnBehalfOf(user, keys[i], s.cfg.Removals), message.Holder{User: user})
		return err
	})
	if err != nil {
		return fmt.Errorf("renew enrolments: %w", err)
	}
	return s.Flush(ctx)
}

// IsMutedForEver reports whether the key has a mute without an end, which is one that ends in 9999.
func (ms Marks) IsMutedForEver() bool { return message.IDTime(ms.MuteEnd()).UTC().Year() >= 9999 }

// MuteChanged returns when a mute was last set or ended, or the Unix epoch.
func (ms Marks) MuteChanged() time.Time { return time.UnixMicro(ms[markName{kind: muteMark}].version) }

// MarksOf returns the marks of user in key, even if the read marker has expired. It renews nothing.
func (s *Service) MarksOf(ctx context.Context, key, user string) (Marks, error) {
	return s.registry.loadMarks(ctx, slot{key, message.Holder{User: user}})
}

// withLastingMute makes the mute among the given items permanent, and adds an item that lists the
// key in the user's mutedSet. Ending the mute does not delete that item, because a concurrent
// request may be muting the key again.
func withLastingMute(items []store.Item, at slot, now time.Time) []store.Item {
	name := markName{kind: muteMark}.itemName(at.holder)
	for i := range items {
		if items[i].Name == name {
			items[i].Expires = time.Time{}
		}
	}
	return slices.Insert(items, 0, store.Item{Set: mutedSet(at.holder.User), Name: at.key, Version: now.UnixMicro()})
}

// listKeysAndMutes returns the items that list the keys in which user has positions or mutes.
func (s *Service) listKeysAndMutes(ctx context.Context, user string) ([]store.Item, error) {
	found, err := s.cfg.Store.ReadItems(ctx, []store.Span{{Set: userSet(user)}, {Set: mutedSet(user)}})
	if err != nil {
		return nil, fmt.Errorf("list the keys with positions or mutes: %w", err)
	}
	return slices.Concat(found...), nil
}
