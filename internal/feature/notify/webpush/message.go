package webpush

import (
	"context"
	"errors"
	"fmt"

	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// findMessage returns the current version of the oldest message of j that still concerns the owner,
// who has acknowledged the given position. It returns nil if there is no such message.
func (s *Service) findMessage(ctx context.Context, g grant.Grant, j *job, owner message.Holder, position int64) (*message.Message, error) {
	through := max(position, j.First-1) // The messages up to this ID need no notification.
	for from := through + 1; from <= j.Last; {
		m, place, err := s.readNext(ctx, g, j, from)
		if m == nil {
			return nil, err
		}
		if m.FirstID() > through { // Otherwise m is an edit of an earlier message.
			if s.cfg.Dismissals == nil {
				return m, nil
			}
			found, err := s.cfg.Dismissals(ctx, m, []message.Holder{owner})
			if err != nil || !found[0].IsDismissed {
				return m, err
			}
			through = max(through, found[0].Through)
		}
		from = max(place, through) + 1
	}
	return nil, nil
}

// readNext returns the first message of j that has at least the given ID, or nil. If the first or the
// last message of j has been replaced, its current version takes its place. The result "place" is
// the ID for which the message stands.
func (s *Service) readNext(ctx context.Context, g grant.Grant, j *job, from int64) (m *message.Message, place int64, err error) {
	s.readers <- struct{}{}
	defer func() { <-s.readers }()
	ctx, cancel := s.withStoreTimeout(ctx)
	defer cancel()
	m, err = grant.Use(g, grant.Subscribe, func(key string) (*message.Message, error) {
		found, err := s.cfg.Store.Range(ctx, key, from, j.Last, false, 1, 0)
		mayFollow := err == nil && s.cfg.Current != nil
		if place = from; mayFollow && from == j.First && (len(found) == 0 || found[0].ID != from) {
			if current, err := s.cfg.Current(ctx, key, from); current != nil || err != nil {
				return current, err
			}
		}
		if len(found) > 0 {
			place = found[0].ID
			return &found[0], err
		}
		if place = j.Last; mayFollow && j.Last != j.First {
			return s.cfg.Current(ctx, key, j.Last)
		}
		return nil, err
	})
	if errors.Is(err, message.ErrToken) {
		// This must not remove the subscription, because the next attempt may get a new grant.
		err = fmt.Errorf("the grant has ended during the attempt: %v", err)
	}
	return m, place, err
}
