package wake

import (
	"context"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/store"
)

// reads holds the calls of the store that a decision makes on demand. Copies of one value share
// their round trips.
type reads struct {
	messages   notify.Reader
	dismissals func(context.Context, positions.DismissalQuery) ([]positions.Dismissal, error)
	saveSkips  func(context.Context, []store.Item) (struct{}, error)
}

func (s *Service) newReads() reads {
	return reads{s.cfg.Messages.NewReader(s.large), notify.Combine(s.cfg.Audience.Dismissals), notify.Combine(s.saveSkips)}
}

// A summary holds the facts that a wake-up needs about the current version of its message.
type summary struct {
	details  events.Details
	firstID  int64
	expires  time.Time
	subject  string // see provider.SubjectOf
	isSilent bool   // the version was pushed with wake_after=0
	isHigh   bool   // the version has a high priority
}

// readMessage returns the summary for a deadline, or nil if its message is not stored. It also
// returns the ID of the last message that a wake-up for this deadline covers.
func (r *reads) readMessage(ctx context.Context, d message.Deadline) (_ *summary, last int64, err error) {
	defer r.messages.Close()
	newest, err := r.messages.Range(ctx, message.RangeQuery{Key: d.Key, From: d.ID, To: coverBound(d), Reverse: true, Limit: 1})
	if err != nil {
		return nil, 0, err
	}
	var m *message.Message
	last = d.ID
	switch {
	case len(newest) == 0:
		m, err = r.messages.Successor(ctx, d.Key, d.ID)
	case newest[0].ID == d.ID:
		m = &newest[0]
	default:
		last = newest[0].ID
		m, err = r.messages.Current(ctx, d.Key, d.ID)
	}
	if m == nil {
		return nil, 0, err
	}
	// The versions before m are deleted, but each would still cause a wake-up unless it is covered.
	last = max(last, min(m.FirstID(), coverBound(d)))
	isSilent := m.Meta != nil && m.Meta.Wake == message.WakesNever
	return &summary{events.Describe(m), m.FirstID(), m.Expires, provider.SubjectOf(m), isSilent, m.IsHigh()}, last, err
}

// Successor returns the ID of the current version of a message that was replaced or edited, or 0.
// That version has taken over the message's deadline.
func (s *Service) Successor(ctx context.Context, key string, id int64) (int64, error) {
	messages := s.cfg.Messages.NewReader(s.large)
	defer messages.Close()
	m, err := messages.Successor(ctx, key, id)
	if m == nil {
		return 0, err
	}
	return m.ID, err
}
