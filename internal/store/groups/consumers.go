package groups

import (
	"cmp"
	"context"
	"slices"

	"gopush/internal/message"
)

// CreateConsumer implements store.Groups.
func (r Rules) CreateConsumer(ctx context.Context, key, group, consumer string) (bool, error) {
	return r.run(ctx, key, group, func(g *Group) (created bool, err error) {
		consumers, err := g.Tx.Consumers()
		if _, found := consumers[consumer]; found || err != nil {
			return false, err
		}
		if err := g.checkConsumerLimit(consumer); err != nil {
			return false, err
		}
		return true, g.touchConsumer(consumer)
	})
}

// DeleteConsumer implements store.Groups.
func (r Rules) DeleteConsumer(ctx context.Context, key, group, consumer string) (pending int, err error) {
	return r.run(ctx, key, group, func(g *Group) (int, error) {
		var ids []int64
		for p, err := range g.Tx.ScanPending(0) {
			if err != nil {
				return 0, err
			}
			if p.Consumer == consumer {
				ids = append(ids, p.ID)
			}
		}
		if err := g.Tx.DropConsumer(consumer); err != nil {
			return 0, err
		}
		return g.Tx.DropPending(ids...)
	})
}

// Consumers implements store.Groups.
func (r Rules) Consumers(ctx context.Context, key, group string) ([]message.Consumer, error) {
	return r.run(ctx, key, group, func(g *Group) (consumers []message.Consumer, err error) {
		_, pending, err := g.summarizePending()
		if err != nil {
			return nil, err
		}
		lastSeen, err := g.Tx.Consumers()
		for name, seen := range lastSeen {
			consumers = append(consumers, message.Consumer{Name: name, Pending: pending[name], Seen: seen})
		}
		sortConsumers(consumers)
		return consumers, err
	})
}

func sortConsumers(consumers []message.Consumer) {
	slices.SortFunc(consumers, func(a, b message.Consumer) int { return cmp.Compare(a.Name, b.Name) })
}

// checkConsumerLimit returns message.ErrTooManyGroups if consumer does not exist and the group is
// full. A rule that may create the consumer calls it before its first write.
func (g *Group) checkConsumerLimit(consumer string) error {
	if g.MaxConsumers <= 0 {
		return nil
	}
	consumers, err := g.Tx.Consumers()
	if _, found := consumers[consumer]; err == nil && !found && len(consumers) >= g.MaxConsumers {
		return message.ErrTooManyGroups
	}
	return err
}

// checkOvertaken returns *message.OvertakenError if the consumer of q was seen after q.AsOf.
func (g *Group) checkOvertaken(q *message.GroupRead) error {
	consumers, err := g.Tx.Consumers()
	if seen := consumers[q.Consumer]; err == nil && q.IsOvertaken(seen) {
		return &message.OvertakenError{Seen: seen}
	}
	return err
}

// touchConsumer records that the consumer was active, and creates it if necessary.
func (g *Group) touchConsumer(consumer string) error {
	g.Used = true
	return g.Tx.PutConsumer(consumer, g.Now)
}

// recordDelivery records that consumer received n messages. As in Redis 7.0, a consumer that
// received none is neither created nor marked as active.
func (g *Group) recordDelivery(consumer string, n int) error {
	if n == 0 {
		g.Used = true
		return nil
	}
	return g.touchConsumer(consumer)
}
