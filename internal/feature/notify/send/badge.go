package send

import (
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
)

const (
	// maxWaitingReaders limits the users whose badges wait to be queued. Further updates are
	// dropped, and a crash loses the waiting updates. In both cases, the next notification corrects
	// the badge.
	maxWaitingReaders = 16_384
	// badgeDelay delays the update of a badge. If the user reads another message in that time, the
	// new update replaces the waiting update.
	badgeDelay = time.Second
	// badgeKeep is how long an update of a badge is retried.
	badgeKeep = 24 * time.Hour
	// maxCountedKeys is how many personal keys of a user are counted at the same time.
	maxCountedKeys = 4
)

// NoteRead updates the badges on the phones of user, if key is a personal key of user. Call it on
// every node. It does not block.
func (s *Service) NoteRead(key, user string) {
	if owner, _ := s.cfg.Access().OwnerOf(key); owner == user && s.cfg.Nodes.Leads(events.Key) {
		s.UpdateBadges(key)
	}
}

// UpdateBadges updates the badges that count key, if there are any. Call it on one node. It does
// not block.
func (s *Service) UpdateBadges(key string) {
	access := s.cfg.Access()
	user, _ := access.OwnerOf(key)
	if user == "" || !slices.ContainsFunc(s.cfg.Devices.Apps(), hasBadge) {
		return
	}
	if access.IsPersonalInbox(key) || slices.Contains(access.PersonalKeys(user), key) {
		s.noteStaleBadge(user)
	}
}

func (s *Service) noteStaleBadge(user string) {
	select {
	case s.staleBadges <- user:
	default:
	}
}

func hasBadge(app *provider.App) bool { return app != nil && app.Badge }

// runBadges queues jobs for the users of UpdateBadges, until ctx ends.
func (s *Service) runBadges(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-s.staleBadges:
			users := []string{first}
			for len(users) < enqueueUsers && len(s.staleBadges) > 0 {
				users = append(users, <-s.staleBadges)
			}
			s.noteError(ctx, s.enqueueBadges(ctx, users))
		}
	}
}

func (s *Service) enqueueBadges(ctx context.Context, users []string) error {
	slices.Sort(users)
	now := time.Now()
	isBulk := len(users) >= message.BulkPushes
	users = slices.Compact(users)
	orders := make([]order, len(users))
	err := parallel.Each(len(users), maxCountedKeys, func(i int) (err error) {
		// A job needs a key. Any of the user's keys will do, so the index is read only if
		// necessary.
		keys := s.cfg.Access().PersonalKeys(users[i])
		if len(keys) == 0 {
			keys, err = s.countedKeys(ctx, users[i])
		}
		if len(keys) > 0 {
			orders[i] = order{user: users[i], job: &job{
				Key: keys[0], IsBadge: true, First: message.IDAt(now),
				Created: now.Add(badgeDelay), Expires: now.Add(badgeKeep), IsBulk: isBulk,
			}}
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.enqueueOrders(ctx, slices.DeleteFunc(orders, func(o order) bool { return o.job == nil }))
}

// countedKeys returns the keys whose unread messages the badge of user shows.
func (s *Service) countedKeys(ctx context.Context, user string) ([]string, error) {
	if s.cfg.Inboxes == nil {
		return s.cfg.Access().PersonalKeys(user), nil
	}
	keys, _, err := s.cfg.Inboxes(ctx, user)
	return keys, err
}

// readBadge returns the number of unread messages in the personal keys of the phone's user, or nil
// if the phone gets no badge.
func (a *attempt) readBadge(ctx context.Context) (total *int, _ error) {
	if !hasBadge(a.queue.app()) {
		return nil, nil
	}
	keys, err := a.queue.countedKeys(ctx, a.device.Credential.User)
	if err != nil {
		return nil, err
	}
	counts := make([]*int, len(keys))
	// Concurrent counts share their round trips.
	err = parallel.Each(len(keys), maxCountedKeys, func(i int) error {
		unread, err := a.countUnread(ctx, keys[i])
		if errors.Is(err, message.ErrToken) {
			return nil
		}
		counts[i] = unread
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, unread := range counts {
		if total == nil {
			total = unread
		} else if unread != nil {
			*total += *unread
		}
	}
	return total, nil
}

// countUnread counts the unread messages of key, or returns nil if the phone may not show their
// content.
func (a *attempt) countUnread(ctx context.Context, key string) (*int, error) {
	verdict, err := a.recheck(ctx, audience.NewTarget(key, a.device))
	if err != nil || verdict.Err != nil {
		return nil, err
	}
	credential := &verdict.Device.Credential
	g, maySeePayload, err := a.queue.cfg.Audience.Grant(ctx, key, credential, true)
	if err != nil || !maySeePayload {
		return nil, err
	}
	unread, err := a.queue.cfg.Unread(ctx, g, credential.User)
	return &unread, err
}
