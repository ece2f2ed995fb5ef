package inbox

import (
	"context"
	"math"
	"sync"

	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// A Receipt is a position with its counts.
type Receipt struct {
	positions.Receipt
	// Unread is the number of stored messages that are neither read nor archived. Unseen counts
	// only the unread messages that are newer than both the last acknowledged message and the last
	// message that the user has marked as seen.
	Unread, Unseen int
	// MoreUnread means that Unread is only a lower bound, because there were too many messages.
	MoreUnread bool
}

// Acknowledge is like positions.Service.Acknowledge. It also counts the unread messages, and
// notifies the user's connections.
func (s *Service) Acknowledge(ctx context.Context, a positions.Ack) (Receipt, error) {
	size := countBytes
	if a.Holder.IsReadMarker() {
		size = moveMarkerBytes
	}
	release, err := s.reserve(ctx, a.Grant.Key(), a.Holder, size)
	if err != nil {
		return Receipt{}, err
	}
	defer release()
	result, err := s.cfg.Positions.Acknowledge(ctx, a)
	if err != nil {
		s.announceIfInterrupted(err, a.Grant.Key(), a.Holder, nil)
		return Receipt{}, err
	}
	receipt, err := s.describe(ctx, a.Grant, result.Receipt, fullCount)
	s.announceIfInterrupted(err, a.Grant.Key(), a.Holder, result.WereUnread)
	if err == nil && (result.HasMoved || len(result.WereUnread) > 0) {
		s.announce(ctx, a.Grant.Key(), &receipt, notice{a.Client, "read", result.WereUnread})
	}
	return receipt, err
}

// Status returns the position of h in the key of g. It neither moves nor creates a position.
func (s *Service) Status(ctx context.Context, g grant.Grant, h message.Holder) (Receipt, error) {
	return s.status(ctx, g, h, fullCount)
}

func (s *Service) status(ctx context.Context, g grant.Grant, h message.Holder, limit countLimit) (Receipt, error) {
	receipt, err := s.cfg.Positions.Load(ctx, g, h)
	if err != nil {
		return Receipt{}, err
	}
	return s.describe(ctx, g, receipt, limit)
}

// describe returns r with its counts.
func (s *Service) describe(ctx context.Context, g grant.Grant, r positions.Receipt, limit countLimit) (Receipt, error) {
	return grant.Use(g, grant.Subscribe, func(key string) (Receipt, error) {
		return s.count(ctx, key, r, limit)
	})
}

// List is like positions.Service.List, and also counts the unread messages.
func (s *Service) List(ctx context.Context, q positions.Query) (receipts []Receipt, next string, err error) {
	page, err := s.cfg.Positions.List(ctx, q)
	if err != nil || len(page.Receipts) == 0 {
		return nil, page.Next, err
	}
	lowest := int64(math.MaxInt64)
	for _, r := range page.Receipts {
		lowest = min(lowest, r.Acknowledged)
	}
	o, err := s.outlineOf(ctx, q.Key, need{after: lowest, limit: fullCount})
	if err != nil {
		return nil, "", err
	}
	recent := newTally(&o, s.now())
	// A user may have marked an older message as unread.
	readWhole := sync.OnceValues(func() (*tally, error) {
		whole, err := s.outlineOf(ctx, q.Key, need{limit: fullCount})
		return newTally(&whole, s.now()), err
	})
	receipts = make([]Receipt, len(page.Receipts))
	err = s.cfg.Positions.VisitMarks(ctx, q.Key, page.Receipts, func(i int, marks positions.Marks) (err error) {
		position := page.Receipts[i]
		position.Marks = marks
		r, t := s.newReader(position), recent
		if r.floor < lowest && r.floor < o.after {
			t, err = readWhole()
		}
		receipts[i] = t.count(&r)
		receipts[i].Marks = nil
		return err
	})
	return receipts, page.Next, err
}
