package send

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Hurry finds the jobs for the keys and users of the notifications, and moves them out of the bulk
// lanes if they still wait for their first attempt. It adds no job, and is safe to repeat.
func (s *Service) Hurry(ctx context.Context, notifications []Notification) error {
	named := slices.DeleteFunc(s.toOrders(notifications), func(o order) bool { return o.user == "" })
	for orders := range slices.Chunk(named, enqueueUsers) {
		deliveries, err := s.findDeliveries(ctx, orders)
		if err != nil {
			return err
		}
		if err := s.hurry(ctx, deliveries); err != nil {
			return fmt.Errorf("move jobs out of the bulk lane: %w", err)
		}
	}
	return nil
}

func (s *Service) hurry(ctx context.Context, deliveries []delivery) error {
	found, queues, err := s.findBulkJobs(ctx, deliveries)
	if err != nil {
		return err
	}
	var moved, states, outdated []store.Item
	for i, it := range found {
		var j job
		if it == nil || json.Unmarshal(it.Value, &j) != nil {
			continue
		}
		j.setPriority(message.Normal)
		now := time.Now()
		moved = append(moved, j.item(queues[i], now))
		states = append(states, j.waitingItem(now))
		outdated = append(outdated, store.Item{Set: queues[i].set, Name: it.Name})
	}
	if len(moved) == 0 {
		return nil
	}
	if err := s.cfg.Items.PutItems(ctx, moved); err != nil {
		return err
	}
	// The progress items end the bulk jobs, so they must follow the new jobs.
	if err := s.cfg.Items.PutItems(ctx, states); err != nil {
		return err
	}
	s.cfg.Jobs.Notice(moved)
	return s.cfg.Items.DeleteItems(ctx, outdated)
}

// findBulkJobs returns the bulk jobs that wait for the devices and keys of deliveries, and the
// queue of each. An item is nil if its job has had an attempt.
func (s *Service) findBulkJobs(ctx context.Context, deliveries []delivery) (found []*store.Item, queues []*queue, _ error) {
	progress, err := s.readProgress(ctx, deliveries)
	if err != nil {
		return nil, nil, err
	}
	var names []store.ItemName
	for i, d := range deliveries {
		w, isWaiting := decodeWaiting(progress[i])
		q, err := s.queueOf(d.device)
		if isWaiting && w.IsBulk && err == nil {
			d.span = w.Spans[0]
			d.setPriority(w.priority())
			names = append(names, nameOf(d.item(q, time.UnixMilli(w.Due))))
			queues = append(queues, q)
		}
	}
	found, err = store.LookUp(ctx, s.cfg.Items, names)
	return found, queues, err
}
