package devices

import (
	"cmp"
	"context"
	"fmt"
)

// RemoveUser deletes all subscriptions and phones of user.
func (s *Service) RemoveUser(ctx context.Context, user string) error {
	_, err := s.registry.removePhonesOf(ctx, user, "")
	return wrapRemoval(err, s.registry.removeOfOwner(ctx, UserID(user), ""))
}

// RemoveFromKey removes the subscriptions that user has for key, or all subscriptions of key if
// user is empty. It returns their number. It also ends the key's notifications for the phones of
// these users, until Join is called. Waiting notifications are not sent.
func (s *Service) RemoveFromKey(ctx context.Context, key, user string) (int, error) {
	count, err := s.registry.removeOfKey(ctx, key, prefixOf(user))
	return count, wrapRemoval(err, s.endMembership(ctx, key, user))
}

// Unsubscribe is like RemoveFromKey for one user, and applies to all keys if key is empty. On a
// node without Web Push and phones, it does nothing, and so works without the store.
func (s *Service) Unsubscribe(ctx context.Context, key, user string) error {
	if !s.tracksMembers() {
		return nil
	}
	if key == "" {
		return wrapRemoval(s.registry.removeOfOwner(ctx, UserID(user), ""), s.endMembership(ctx, "", user))
	}
	_, err := s.RemoveFromKey(ctx, key, user)
	return err
}

func wrapRemoval(errs ...error) error {
	if err := cmp.Or(errs...); err != nil {
		return fmt.Errorf("end the notifications of browsers and phones: %w", err)
	}
	return nil
}

// Remove deletes a device, unless it has been renewed since it was read.
func (s *Service) Remove(ctx context.Context, d *Device) error {
	ctx, cancel := s.withStoreTimeout(ctx)
	defer cancel()
	return s.registry.remove(ctx, d)
}
