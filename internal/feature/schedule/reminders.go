package schedule

import (
	"context"
	"slices"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
)

// In this file, a reminder is a job that is not bulk work. If it has the very time of a campaign,
// its entry lies among the campaign's entries, and would wait for them. Reading entries is much
// faster than firing them, so a leader that is behind first searches the due entries for reminders.

const (
	// If a search finds more than maxReminders reminders without a priority, none of them is fired
	// ahead of its turn.
	maxReminders = 1024
	// remindersAtOnce is the number of such reminders in one batch of pushes. The batch stays below
	// message.BulkPushes, even if addOvertaken adds an earlier job for each reminder.
	remindersAtOnce = message.BulkPushes/2 - 1
)

// If a job has a priority, the random part of its jobID begins with priorityMark and one byte for
// the priority. So a search finds the priority in the queue's entries without reading the jobs.
// Fewer than one in a billion random IDs have these bytes by chance.
const (
	priorityMark = "pri"
	markAt       = 16
	priorityAt   = markAt + len(priorityMark)
)

// setPriority records a priority. SmallBulk stands for any large request that has stated none.
func (id *jobID) setPriority(p message.Priority) {
	if p != message.Normal {
		copy(id[markAt:], priorityMark)
		id[priorityAt] = byte(p)
	}
}

func (id jobID) priority() message.Priority {
	p := message.Priority(id[priorityAt])
	if string(id[markAt:priorityAt]) != priorityMark || p < message.Low || p > message.High {
		return message.Normal
	}
	return p
}

// statedPriority returns the priority for the job's push. The size of the request does not count,
// because its jobs may have different times.
func (id jobID) statedPriority() message.Priority {
	if p := id.priority(); p != message.SmallBulk {
		return p
	}
	return message.Normal
}

// fireReminders fires the reminders that have become due since the last search, if p is full. Their
// entries stay in the queue, so a reminder that fails here is fired when its turn comes.
func (s *Service) fireReminders(ctx context.Context, p *jobs.Page) (err error) {
	if len(p.Jobs) < pageJobs {
		return nil
	}
	end := s.cfg.Now().Add(time.Millisecond)
	start := later(jobs.Millis.Due(p.Jobs[pageJobs-1].Name), time.UnixMilli(s.searched.Swap(end.UnixMilli())))
	defer func() {
		if err != nil {
			s.searched.Store(0) // The next attempt must search again.
		}
	}()
	var ordinary []store.Item
	for from, to := jobs.Millis.Prefix(start), jobs.Millis.Prefix(end); from < to; {
		entries, err := s.cfg.Items.ListItems(ctx, EntrySet, from, to, pageJobs)
		if err == nil {
			err = s.fireAhead(ctx, withPriority(entries, message.High), pageJobs)
		}
		if err != nil {
			return err
		}
		if len(ordinary) <= maxReminders {
			ordinary = append(ordinary, withPriority(entries, message.Normal)...)
		}
		if len(entries) < pageJobs {
			break
		}
		from = store.NameAfter(entries[pageJobs-1].Name)
	}
	if len(ordinary) > maxReminders {
		return nil
	}
	return s.fireAhead(ctx, ordinary, remindersAtOnce)
}

func withPriority(entries []store.Item, priority message.Priority) (found []store.Item) {
	for i := range entries {
		if id, _, _ := decodeEntry(&entries[i]); id.priority() == priority {
			found = append(found, entries[i])
		}
	}
	return found
}

// fireAhead fires the jobs of entries before their turn, in batches of the given size.
func (s *Service) fireAhead(ctx context.Context, entries []store.Item, size int) error {
	for some := range slices.Chunk(entries, size) {
		page := jobs.NewPage(some)
		page.IsAhead = true
		if err := s.firePage(ctx, page); err != nil {
			return err
		}
	}
	return nil
}
