package wake

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/send"
	"gopush/internal/message"
	"gopush/internal/store"
)

// maxBatchBytes is the size of records at which a batch is full.
const maxBatchBytes = 512 << 10

// A batch holds records and their events, which are stored together.
type batch struct {
	records []store.Item
	bounds  []store.Item
	events  []events.Event
	bytes   int
}

// saveWakeUps stores the records and the events of decisions.
func (s *Service) saveWakeUps(ctx context.Context, decisions []*decision) error {
	var b batch
	for _, d := range decisions {
		for _, w := range d.wakeUps {
			s.addToBatch(&b, d, w)
			if b.bytes < maxBatchBytes {
				continue
			}
			if err := s.saveBatch(ctx, &b); err != nil {
				return err
			}
			b = batch{}
		}
	}
	return s.saveBatch(ctx, &b)
}

// retention returns how long the records and results of d are kept. In a user's own inbox, many
// wake-ups at once do not shorten that time, because each has a message that is kept much longer.
func (d *decision) retention() time.Duration {
	if d.inbox != nil && len(d.audience.Owners) > 0 {
		return retentionFor(len(d.audience.Members))
	}
	return retentionFor(d.woken)
}

func (s *Service) addToBatch(b *batch, d *decision, w *wakeUp) {
	record := w.item(d.retention())
	b.bytes += len(record.Value)
	if !w.isRepeat {
		b.records = append(b.records, record)
		b.bounds = w.appendBounds(b.bounds, &record)
		if sender := w.details.Sender; sender != "" {
			s.cfg.Quota.Charge(quota.Owner{User: sender}, quota.Item(quota.Deadlines, w.Key, &record))
		}
	}
	if w.EventID != "" && s.cfg.AppendEvents != nil {
		b.events = append(b.events, w.event(d.key.priorityOf(&w.Record)))
	}
}

// saveBatch stores the records of b, and then their events.
func (s *Service) saveBatch(ctx context.Context, b *batch) error {
	if err := s.cfg.Store.PutItems(ctx, append(b.records, b.bounds...)); err != nil {
		return fmt.Errorf("record wake-ups: %w", err)
	}
	s.Stats.WakeUps.Add(int64(len(b.records)))
	if len(b.events) == 0 {
		return nil
	}
	ctx, cancel := s.withCallTimeout(ctx)
	defer cancel()
	return s.cfg.AppendEvents(ctx, b.events...)
}

// If a key wakes more than maxPromptUsers users, their notifications are bulk work by default.
const maxPromptUsers = 256

// notify passes the wake-ups of decisions to the sender.
func (s *Service) notify(ctx context.Context, decisions []*decision) error {
	var all []send.Notification
	for _, d := range decisions {
		priority := d.key.priority
		if priority == message.Normal && d.woken > maxPromptUsers {
			priority = message.SmallBulk
		}
		for _, w := range d.wakeUps {
			users := w.Users
			if users[0] == "" && !d.audience.HasAnonymousBrowsers {
				users = users[1:]
			}
			if len(users) > 0 && !w.IsOmitted {
				all = append(all, send.Notification{
					Key: w.Key, Message: w.Message, Last: w.Last, Time: w.Time, Expires: w.expires, Keep: d.retention(),
					Users: users, Phones: d.audience.Phones, HasBrowsers: d.audience.HasBrowsers, Subject: w.Subject,
					Deadline: w.bound, BurstEnd: w.BurstEnd,
					Priority: priority,
				})
			}
		}
	}
	if len(all) == 0 || !s.cfg.Sender.IsOn() {
		return nil
	}
	if err := s.cfg.Sender.Notify(ctx, all); err != nil {
		return fmt.Errorf("queue notifications: %w", err)
	}
	return nil
}
