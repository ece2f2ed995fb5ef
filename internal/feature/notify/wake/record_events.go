package wake

import (
	"context"
	"fmt"
	"time"
)

// Each answer of the webhook needs a search among the events, so AddWebhookResults has limits.
const (
	maxWebhookResults = 10
	webhookSearchTime = 500 * time.Millisecond
)

// HasEvents reports whether wake-ups cause events for the backend.
func (s *Service) HasEvents() bool { return s.cfg.AppendEvents != nil }

// AddWebhookResults adds the webhook's answers to the last few results of ReportsFor.
func (s *Service) AddWebhookResults(ctx context.Context, reports []Report) error {
	end := time.Now().Add(webhookSearchTime)
	for i := len(reports) - 1; i >= max(0, len(reports)-maxWebhookResults); i-- {
		if err := s.addWebhookResult(ctx, &reports[i]); err != nil {
			return fmt.Errorf("read the answers of the webhook: %w", err)
		}
		if time.Now().After(end) {
			break
		}
	}
	return nil
}
