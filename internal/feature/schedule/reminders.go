package schedule

import (
	"context"
	"slices"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
)

// In this file, a campaign is a large number of jobs with the same due time, and a reminder is a
// job that was not scheduled in a large batch. If a reminder has exactly the time of a campaign,
// its entry lies among the campaign's entries, and would wait for them. Reading entries is much
// faster than firing them, so the leader first searches the campaign for reminders. It recognizes a
// batch by its consecutive versions, because Service.add leaves a random gap before each batch.

const (
	// If more than maxReminders reminders have the same time, none of them is fired ahead of its
	// turn.
	maxReminders = 1024
	// remindersAtOnce is the number of reminders in one batch of pushes. The batch stays below
	// message.BulkPushes, even if addOvertaken adds an earlier job for each reminder.
	remindersAtOnce = message.BulkPushes/2 - 1
)

// fireReminders fires the reminders of a campaign that begins in p and goes on after it. Their
// entries stay in the queue, so a reminder that fails here is fired when its turn comes.
func (s *Service) fireReminders(ctx context.Context, p *jobs.Page) (err error) {
	if len(p.Jobs) < pageJobs {
		return nil
	}
	due := jobs.Millis.Due(p.Jobs[pageJobs-1].Name)
	isCampaign := due.Equal(jobs.Millis.Due(p.Jobs[pageJobs-message.BulkPushes].Name))
	if !isCampaign || s.searched.Swap(due.UnixMilli()) == due.UnixMilli() {
		return nil
	}
	defer func() {
		if err != nil {
			s.searched.Store(0) // The next attempt must search again.
		}
	}()
	reminders, err := s.findReminders(ctx, due)
	if err != nil {
		return err
	}
	for entries := range slices.Chunk(reminders, remindersAtOnce) {
		ahead := jobs.NewPage(entries)
		ahead.IsAhead = true
		if err := s.firePage(ctx, ahead); err != nil {
			return err
		}
	}
	return nil
}

// findReminders returns the entries of the reminders with the given time, or none if there are too
// many.
func (s *Service) findReminders(ctx context.Context, due time.Time) (found []store.Item, _ error) {
	var previous int64 // the version of the last entry
	batchSize := 0     // how many entries of its batch have been read
	from, to := jobs.Millis.Prefix(due), jobs.Millis.Prefix(due.Add(time.Millisecond))
	for from < to && len(found) < maxReminders+message.BulkPushes {
		entries, err := s.cfg.Items.ListItems(ctx, EntrySet, from, to, pageJobs)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			id, _, _ := decodeEntry(&entry)
			if id.version() > previous+batchJobs { // Cancellations leave smaller gaps.
				batchSize = 0
			}
			previous = id.version()
			batchSize++
			if batchSize < message.BulkPushes {
				found = append(found, entry)
			} else if batchSize == message.BulkPushes { // The batch has turned out to be large.
				found = found[:len(found)-(batchSize-1)]
			}
		}
		from = to
		if len(entries) == pageJobs {
			from = store.NameAfter(entries[pageJobs-1].Name)
		}
	}
	if len(found) > maxReminders {
		return nil, nil
	}
	return found, nil
}
