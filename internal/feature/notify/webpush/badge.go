package webpush

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
)

const (
	// maxWaitingReaders limits the users whose badges wait to be queued. Further updates are dropped.
	// So are those that wait during a crash, and the next notification corrects the badge.
	maxWaitingReaders = 16_384
	// badgeDelay lets the update for a later read replace that for an earlier one.
	badgeDelay = time.Second
	// badgeKeep is how long an update of a badge is retried.
	badgeKeep = 24 * time.Hour
)

// NoteRead updates the badges on the phones of user, if key is the user's personal key. Call it on
// every node. It does not block.
func (s *Service) NoteRead(key, user string) {
	if key == s.personalKey(user) && s.cfg.Nodes.Leads(events.Key) {
		s.UpdateBadges(key)
	}
}

// UpdateBadges updates the badges of the user whose personal key is key, if there is such a user.
// Call it on one node. It does not block.
func (s *Service) UpdateBadges(key string) {
	prefix := s.personalKey("")
	if user, ok := strings.CutPrefix(key, prefix); ok && prefix != "" && user != "" && slices.ContainsFunc(s.Apps(), hasBadge) {
		select {
		case s.staleBadges <- user:
		default:
		}
	}
}

func hasBadge(app *provider.App) bool { return app != nil && app.Badge }

// personalKey returns the personal key of user, or "" if there are no personal keys.
func (s *Service) personalKey(user string) string {
	if prefix := s.cfg.Authority.Access().PersonalPrefix; prefix != "" {
		return prefix + user
	}
	return ""
}

// runBadges queues jobs for the users of UpdateBadges, until ctx ends.
func (s *Service) runBadges(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-s.staleBadges:
			users := []string{first}
			for len(users) < pageSize && len(s.staleBadges) > 0 {
				users = append(users, <-s.staleBadges)
			}
			jobs, now := map[string]*job{}, time.Now()
			for _, user := range users {
				jobs[user] = &job{Key: s.personalKey(user), IsBadge: true, First: message.IDAt(now), Created: now.Add(badgeDelay), Expires: now.Add(badgeKeep)}
			}
			s.noteError(ctx, s.enqueuePhones(ctx, jobs, func(p *subscription) bool { return !hasBadge(s.findApp(p.App)) }))
		}
	}
}

// readBadge returns the number of unread messages in the personal key of the phone's user, or nil if
// the phone gets no badge.
func (s *Service) readBadge(ctx context.Context, p *subscription) (*int, error) {
	if !hasBadge(s.findApp(p.App)) || s.personalKey(p.Credential.User) == "" {
		return nil, nil
	}
	unread, err := s.countUnread(ctx, s.personalKey(p.Credential.User), p)
	if errors.Is(err, message.ErrToken) {
		return nil, nil
	}
	return unread, err
}

// countUnread counts the unread messages of key, or returns nil if p may not show their content.
func (s *Service) countUnread(ctx context.Context, key string, p *subscription) (*int, error) {
	p, err := s.findPhoneFor(ctx, key, p)
	if err != nil || p == nil {
		return nil, err
	}
	g, maySeePayload, err := s.renewGrant(ctx, key, &p.Credential, true)
	if err != nil || !maySeePayload {
		return nil, err
	}
	unread, err := s.cfg.Unread(ctx, g, p.Credential.User)
	return &unread, err
}
