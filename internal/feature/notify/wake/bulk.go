package wake

import (
	"context"
	"fmt"

	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/send"
)

// maxPromptMembers limits the users that one group of keys wakes outside the bulk lane. Only keys
// that wake more than maxPromptUsers users count towards the limit.
const maxPromptMembers = 2 * audience.PageSize

// postponeCrowds marks the keys that exceed maxPromptMembers as large, which moves their deadlines
// to the bulk lane. It returns the decisions of the other keys. It postpones only keys whose
// notifications would be bulk work anyway.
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

// isCoveredByBatch reports whether r is the wake-up for a message of a large batch, and also covers
// a separately pushed message whose deadline is due now.
func (d *decision) isCoveredByBatch(r *Record) bool {
	return r.IsBulk && !d.key.isBulk && d.inbox == nil && d.key.deadlines[0].ID <= r.Last && len(r.Users) <= maxPromptUsers
}

// hurryCovered moves the notifications of a large batch out of the bulk lane if they also cover a
// separately pushed message. That message would otherwise wait for the whole batch.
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
