package inbox

import (
	"context"

	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// A Receipt is a position with its counts.
type Receipt struct {
	positions.Receipt
	// Unread is the number of stored messages that are neither read nor archived.
	// Unseen is the number of those that are above both the position and the seen messages.
	Unread, Unseen int
	// MoreUnread means that Unread is only a lower bound, because there were too many messages.
	MoreUnread bool
}

// Acknowledge is like positions.Service.Acknowledge. It also counts the unread messages, and
// notifies the user's connections.
func (s *Service) Acknowledge(ctx context.Context, a positions.Ack) (Receipt, error) {
	result, err := s.cfg.Positions.Acknowledge(ctx, a)
	if err != nil {
		return Receipt{}, err
	}
	receipt, err := s.describe(ctx, a.Grant, result.Receipt, fullCount)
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
		receipts, err := s.count(ctx, key, []positions.Receipt{r}, limit)
		if err != nil {
			return Receipt{}, err
		}
		return receipts[0], nil
	})
}

// List is like positions.Service.List, and also counts the unread messages.
func (s *Service) List(ctx context.Context, q positions.Query) (receipts []Receipt, next string, err error) {
	q.WithMarks = true
	page, err := s.cfg.Positions.List(ctx, q)
	if err != nil {
		return nil, "", err
	}
	receipts, err = s.count(ctx, q.Key, page.Receipts, fullCount)
	return receipts, page.Next, err
}
