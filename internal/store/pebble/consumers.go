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
func (s *Store) CreateConsumer(ctx context.Context, key, name, consumer string) (bool, error) {
	return fromGroup(ctx, s, key, name, &op{grows: true}, func(c *commit, g *group) (created bool, err error) {
		value, err := c.lookup(g.consumerKey(consumer))
		if err != nil || value != nil {
			return false, err
		}
		return true, s.see(c, g, consumer)
	})
}

// see updates the time at which the consumer was last seen. It creates the consumer if necessary.
func (s *Store) see(c *commit, g *group, consumer string) error {
	name := g.consumerKey(consumer)
	value, err := c.lookup(name)
	if err != nil {
		return err
	}
	if value == nil {
		if s.full(g.consumers) {
			return message.ErrTooManyGroups
		}
		g.consumers++
		g.changed = true
	}
	if err := c.put(name, binary.AppendVarint(nil, c.now.UnixMilli())); err != nil {
		return err
	}
	return c.use(g)
}

// room returns message.ErrTooManyGroups if the consumer does not exist and the group has reached
// its limit of consumers.
func (s *Store) room(c *commit, g *group, consumer string) error {
	value, err := c.lookup(g.consumerKey(consumer))
	if err == nil && value == nil && s.full(g.consumers) {
		return message.ErrTooManyGroups
	}
	return err
}

// given records that n messages were delivered to the consumer. As in Redis 7.0, a consumer that
// receives no messages is neither created nor marked as seen.
func (s *Store) given(c *commit, g *group, consumer string, n int) error {
	if n == 0 {
		return c.use(g)
	}
	return s.see(c, g, consumer)
}

// DeleteConsumer implements store.Groups.
func (s *Store) DeleteConsumer(ctx context.Context, key, name, consumer string) (int, error) {
	return fromGroup(ctx, s, key, name, &op{}, func(c *commit, g *group) (int, error) {
		value, err := c.lookup(g.consumerKey(consumer))
		if err != nil || value == nil {
			return 0, err
		}
		from, err := c.read()
		if err != nil {
			return 0, err
		}
		var mids []int64
		err = g.scan(from, 0, never, func(mid int64, _ pending, who []byte) bool {
			if string(who) == consumer {
				mids = append(mids, mid)
			}
			return true
		})
		if err != nil {
			return 0, err
		}
		for _, mid := range mids {
			if err := c.endPending(g, mid); err != nil {
				return 0, err
			}
		}
		g.consumers--
		g.changed = true
		return len(mids), c.delete(g.consumerKey(consumer))
	})
}

// Consumers implements store.Groups.
func (s *Store) Consumers(ctx context.Context, key, name string) (consumers []message.Consumer, err error) {
	err = s.readGroup(ctx, key, name, func(in *instance, g *group) error {
		sum, err := g.sum(in)
		if err != nil {
			return err
		}
		iter, err := all(in.db, ofGroup(consumerPrefix, key, name))
		if err != nil {
			return unavailable(err)
		}
		defer iter.Close()
		begin := len(ofGroup(consumerPrefix, key, name))
		for ok := iter.First(); ok; ok = iter.Next() {
			consumer := string(iter.Key()[begin:])
			var seen int64
			if _, err := readVarints(iter.Value(), &seen); err != nil {
				return unavailable(err)
			}
			consumers = append(consumers, message.Consumer{Name: consumer, Pending: sum.by[consumer], Seen: time.UnixMilli(seen)})
		}
		if err := iter.Error(); err != nil {
			return unavailable(err)
		}
		return nil
	})
	return consumers, err
}

// sum summarizes the pending messages of a group.
type sum struct {
	n           int
	first, last int64
	by          map[string]int // number of pending messages by consumer
}

func (g *group) sum(in *instance) (sum, error) {
	s := sum{by: map[string]int{}}
	err := g.scan(in.db, 0, never, func(mid int64, _ pending, consumer []byte) bool {
		if s.n == 0 {
			s.first = mid
		}
		s.last = mid
		s.n++
		s.by[string(consumer)]++
		return true
	})
	if err != nil {
		return s, unavailable(err)
	}
	return s, nil
}

// Pending implements store.Groups.
func (s *Store) Pending(ctx context.Context, key, name string) (found message.PendingSummary, err error) {
	err = s.readGroup(ctx, key, name, func(in *instance, g *group) error {
		sum, err := g.sum(in)
		found = message.PendingSummary{Count: sum.n, First: sum.first, Last: sum.last}
		for _, consumer := range slices.Sorted(maps.Keys(sum.by)) {
			found.Consumers = append(found.Consumers, message.Consumer{Name: consumer, Pending: sum.by[consumer]})
		}
		return err
	})
	return found, err
}

// PendingRange implements store.Groups.
func (s *Store) PendingRange(ctx context.Context, key, name string, f message.PendingFilter) (found []message.Pending, err error) {
	now := s.cfg.Now()
	err = s.readGroup(ctx, key, name, func(in *instance, g *group) error {
		if f.Count <= 0 {
			return nil
		}
		err := g.scan(in.db, f.From, f.To, func(mid int64, p pending, consumer []byte) bool {
			if (f.Consumer == "" || f.Consumer == string(consumer)) && p.idle(now, f.MinIdle) {
				found = append(found, message.Pending{
					Mid: mid, Consumer: string(consumer), Delivered: time.UnixMilli(p.delivered), Count: p.count,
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
