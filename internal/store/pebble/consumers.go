package pebble

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"gopush/internal/message"
)

// CreateConsumer implements store.Groups.
func (s *groupStore) CreateConsumer(ctx context.Context, key, name, consumer string) (bool, error) {
	return s.doGroupWithResult(ctx, key, name, &op{needsSpace: true}, func(c *commit, g *group) (created bool, err error) {
		value, err := c.lookup(g.consumerKey(consumer))
		if err != nil || value != nil {
			return false, err
		}
		return true, s.touchConsumer(c, g, consumer)
	})
}

// touchConsumer updates the time at which the consumer was last seen. It creates the consumer if
// necessary.
func (s *groupStore) touchConsumer(c *commit, g *group, consumer string) error {
	name := g.consumerKey(consumer)
	value, err := c.lookup(name)
	if err != nil {
		return err
	}
	if value == nil {
		if s.isAtGroupLimit(g.consumers) {
			return message.ErrTooManyGroups
		}
		g.consumers++
		g.changed = true
	}
	if err := c.put(name, binary.AppendVarint(nil, c.now.UnixMilli())); err != nil {
		return err
	}
	return c.markUsed(g)
}

// checkConsumerLimit returns message.ErrTooManyGroups if the consumer does not exist and the group
// has reached its limit of consumers.
func (s *groupStore) checkConsumerLimit(c *commit, g *group, consumer string) error {
	value, err := c.lookup(g.consumerKey(consumer))
	if err == nil && value == nil && s.isAtGroupLimit(g.consumers) {
		return message.ErrTooManyGroups
	}
	return err
}

// checkOvertaken returns *message.OvertakenError if the consumer of q was seen after q.AsOf.
func (c *commit) checkOvertaken(g *group, q *message.GroupRead) error {
	value, err := c.lookup(g.consumerKey(q.Consumer))
	if err != nil || value == nil {
		return err
	}
	var millis int64
	if _, err := readVarints(value, &millis); err != nil {
		return err
	}
	if seen := time.UnixMilli(millis); q.IsOvertaken(seen) {
		return &message.OvertakenError{Seen: seen}
	}
	return nil
}

// recordDelivery records that n messages were delivered to the consumer. As in Redis 7.0, a
// consumer that receives no messages is neither created nor marked as seen.
func (s *groupStore) recordDelivery(c *commit, g *group, consumer string, n int) error {
	if n == 0 {
		return c.markUsed(g)
	}
	return s.touchConsumer(c, g, consumer)
}

// DeleteConsumer implements store.Groups.
func (s *groupStore) DeleteConsumer(ctx context.Context, key, name, consumer string) (int, error) {
	return s.doGroupWithResult(ctx, key, name, &op{}, func(c *commit, g *group) (int, error) {
		value, err := c.lookup(g.consumerKey(consumer))
		if err != nil || value == nil {
			return 0, err
		}
		from, err := c.reader()
		if err != nil {
			return 0, err
		}
		var ids []int64
		err = g.scanPending(from, 0, never, func(id int64, _ pendingEntry, name []byte) bool {
			if string(name) == consumer {
				ids = append(ids, id)
			}
			return true
		})
		if err != nil {
			return 0, err
		}
		for _, id := range ids {
			if err := c.dropPending(g, id); err != nil {
				return 0, err
			}
		}
		g.consumers--
		g.changed = true
		return len(ids), c.delete(g.consumerKey(consumer))
	})
}

// Consumers implements store.Groups.
func (s *groupStore) Consumers(ctx context.Context, key, name string) (consumers []message.Consumer, err error) {
	err = s.readGroup(ctx, key, name, func(in *instance, g *group) error {
		sum, err := g.summarizePending(in)
		if err != nil {
			return err
		}
		iter, err := newPrefixIter(in.db, groupEntryPrefix(consumerPrefix, key, name))
		if err != nil {
			return unavailable(err)
		}
		defer iter.Close()
		begin := len(groupEntryPrefix(consumerPrefix, key, name))
		for ok := iter.First(); ok; ok = iter.Next() {
			consumer := string(iter.Key()[begin:])
			var seen int64
			if _, err := readVarints(iter.Value(), &seen); err != nil {
				return unavailable(err)
			}
			consumers = append(consumers, message.Consumer{Name: consumer, Pending: sum.byConsumer[consumer], Seen: time.UnixMilli(seen)})
		}
		if err := iter.Error(); err != nil {
			return unavailable(err)
		}
		return nil
	})
	return consumers, err
}

// pendingSummary summarizes the pending messages of a group.
type pendingSummary struct {
	count       int
	first, last int64
	byConsumer  map[string]int // number of pending messages by consumer
}

func (g *group) summarizePending(in *instance) (pendingSummary, error) {
	s := pendingSummary{byConsumer: map[string]int{}}
	err := g.scanPending(in.db, 0, never, func(id int64, _ pendingEntry, consumer []byte) bool {
		if s.count == 0 {
			s.first = id
		}
		s.last = id
		s.count++
		s.byConsumer[string(consumer)]++
		return true
	})
	if err != nil {
		return s, unavailable(err)
	}
	return s, nil
}

// Pending implements store.Groups.
func (s *groupStore) Pending(ctx context.Context, key, name string) (found message.PendingSummary, err error) {
	err = s.readGroup(ctx, key, name, func(in *instance, g *group) error {
		sum, err := g.summarizePending(in)
		found = message.PendingSummary{Count: sum.count, First: sum.first, Last: sum.last}
		for _, consumer := range slices.Sorted(maps.Keys(sum.byConsumer)) {
			found.Consumers = append(found.Consumers, message.Consumer{Name: consumer, Pending: sum.byConsumer[consumer]})
		}
		return err
	})
	return found, err
}

// PendingRange implements store.Groups.
func (s *groupStore) PendingRange(ctx context.Context, key, name string, f message.PendingFilter) (found []message.Pending, err error) {
	now := s.cfg.Now()
	err = s.readGroup(ctx, key, name, func(in *instance, g *group) error {
		if f.Count <= 0 {
			return nil
		}
		err := g.scanPending(in.db, f.From, f.To, func(id int64, p pendingEntry, consumer []byte) bool {
			if (f.Consumer == "" || f.Consumer == string(consumer)) && p.isIdle(now, f.MinIdle) {
				found = append(found, message.Pending{
					ID: id, Consumer: string(consumer), Delivered: time.UnixMilli(p.delivered), Count: p.count,
				})
			}
			return len(found) < f.Count
		})
		if err != nil {
			return unavailable(err)
		}
		return nil
	})
	return found, err
}
