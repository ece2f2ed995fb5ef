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

// In an inbox, two facts outlast Limits.Keep:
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

// keepOf returns how long a position is kept after its last use.
func (c *Config) keepOf(at slot) time.Duration {
	if at.holder.User != "" && at.holder.IsReadMarker() && c.Access().IsSharedInbox(at.key) {
		return c.Limits().Keep + devices.PhoneKeep
	}
	return c.Limits().Keep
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
	index, err := s.listKeys(ctx, user)
	index = slices.DeleteFunc(index, func(it store.Item) bool { return !access.IsSharedInbox(it.Name) })
	if err != nil || len(index) == 0 {
		return err
	}
	err = parallel.Each(len(index), concurrentMarkReads, func(i int) error {
		_, err := s.Load(ctx, grant.OnBehalfOf(user, index[i].Name, s.cfg.Removals), message.Holder{User: user})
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

// listKeysAndMutes is like listKeys, and adds the items of mutedSet.
func (s *Service) listKeysAndMutes(ctx context.Context, user string) ([]store.Item, error) {
	found, err := s.cfg.Store.ReadItems(ctx, []store.Span{{Set: userSet(user)}, {Set: mutedSet(user)}})
	if err != nil {
		return nil, fmt.Errorf("list the keys with positions or mutes: %w", err)
	}
	return slices.Concat(found...), nil
}
