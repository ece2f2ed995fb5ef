package inbox

import (
	"context"
	"fmt"

	"gopush/internal/store"
)

// LatestExpiry implements positions.Config.LatestExpiry. It looks only at as many of the newest
// messages in the range as an inbox counts.
func (s *Service) LatestExpiry(ctx context.Context, key string, after, to int64) (latest int64, _ error) {
	q := store.HeadQuery{Key: key, After: after, To: to, Limit: maxPageHeads}
	for searched := 0; q.To > after && searched < int(fullCount); {
		page, err := s.source.readHeads(ctx, q)
		if err != nil {
			return 0, fmt.Errorf("read when the messages expire: %w", err)
		}
		for _, head := range page.Heads {
			latest = max(latest, head.Expires)
		}
		q.To = page.After
		searched += max(len(page.Heads), maxInboxMessages) // Short pages have large messages.
	}
	return latest, nil
}
