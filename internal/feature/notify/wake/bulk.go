package wake

import (
	"context"
	"fmt"

	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/send"
)

// maxPromptMembers is the most users of crowded rooms whom a group wakes outside the bulk lane.
const maxPromptMembers = 2 * audience.PageSize

// postponeCrowds leaves rooms to the bulk lane if together they wake too many users, and returns
// the other decisions. It picks only rooms whose notifications are bulk work anyway.
func postponeCrowds(decisions []*decision) (rest []*decision) {
	total := 0
	for _, d := range decisions {
		if d.woken > maxPromptUsers {
			total += d.woken
			if total > maxPromptMembers {
				d.key.isLarge, d.key.missing = true, nil
				continue
			}
		}
		rest = append(rest, d)
	}
	return rest
}

// isCoveredByBatch reports whether r is the wake-up for a batch, and stands in for a single push
// that is due now.
func (d *decision) isCoveredByBatch(r *Record) bool {
	return r.IsBulk && !d.key.isBulk && d.inbox == nil && d.key.deadlines[0].ID <= r.Last && len(r.Users) <= maxPromptUsers
}

// hurryCovered keeps a single push from waiting for a campaign whose wake-up has covered it.
func (s *Service) hurryCovered(ctx context.Context, decisions []*decision) error {
	var all []send.Notification
	for _, d := range decisions {
		for _, r := range d.repeats {
			if d.isCoveredByBatch(&r) {
				all = append(all, send.Notification{Key: r.Key, Users: r.Users, HasBrowsers: d.audience.HasBrowsers})
			}
		}
	}
	if len(all) == 0 || !s.cfg.Sender.IsOn() {
		return nil
	}
	if err := s.cfg.Sender.Hurry(ctx, all); err != nil {
		return fmt.Errorf("hurry notifications: %w", err)
	}
	return nil
}
