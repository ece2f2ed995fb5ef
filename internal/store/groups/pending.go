package groups

import (
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/message"
)

// Ack implements store.Groups.
func (r Rules) Ack(ctx context.Context, key, group string, ids ...int64) (int, error) {
	if !slices.IsSorted(ids) {
		ids = slices.Sorted(slices.Values(ids))
	}
	n, err := r.run(ctx, key, group, func(g *Group) (int, error) { return g.Tx.DropPending(ids...) })
	if errors.Is(err, message.ErrNoKey) || errors.Is(err, message.ErrNoGroup) {
		return 0, nil
	}
	return n, err
}

// Pending implements store.Groups.
func (r Rules) Pending(ctx context.Context, key, group string) (message.PendingSummary, error) {
	return r.run(ctx, key, group, func(g *Group) (message.PendingSummary, error) {
		summary, byConsumer, err := g.summarizePending()
		for name, n := range byConsumer {
			summary.Consumers = append(summary.Consumers, message.Consumer{Name: name, Pending: n})
		}
		sortConsumers(summary.Consumers)
		return summary, err
	})
}

// summarizePending returns the summary of the pending entries without its Consumers, and the number
// of entries of each consumer.
func (g *Group) summarizePending() (summary message.PendingSummary, byConsumer map[string]int, err error) {
	byConsumer = map[string]int{}
	for p, err := range g.Tx.ScanPending(0) {
		if err != nil {
			return summary, nil, err
		}
		if summary.Count == 0 {
			summary.First = p.ID
		}
		summary.Last = p.ID
		summary.Count++
		byConsumer[p.Consumer]++
	}
	return summary, byConsumer, nil
}

// PendingRange implements store.Groups.
func (r Rules) PendingRange(ctx context.Context, key, group string, f message.PendingFilter) ([]message.Pending, error) {
	return r.run(ctx, key, group, func(g *Group) (found []message.Pending, err error) {
		for p, err := range g.Tx.ScanPending(f.From) {
			if err != nil || p.ID > f.To || len(found) >= f.Count {
				return found, err
			}
			if (f.Consumer == "" || p.Consumer == f.Consumer) && g.isIdle(&p, f.MinIdle) {
				found = append(found, p)
			}
		}
		return found, nil
	})
}

// isIdle reports whether the last delivery of p was at least minIdle ago.
func (g *Group) isIdle(p *message.Pending, minIdle time.Duration) bool {
	return minIdle <= 0 || g.Now.Sub(p.Delivered) >= minIdle
}

// trimPending drops pending entries whose messages no longer exist, oldest first, while the group
// has more than MaxPending entries.
func (g *Group) trimPending() error {
	if g.MaxPending == 0 {
		return nil
	}
	count, err := g.Tx.CountPending()
	if err != nil || count <= g.MaxPending {
		return err
	}
	return g.dropOrphans(count - g.MaxPending)
}

// dropOrphans drops the oldest pending entries whose messages no longer exist, at most limit.
func (g *Group) dropOrphans(limit int) error {
	var ids []int64
	for p, err := range g.Tx.ScanPending(0) {
		if err != nil {
			return err
		}
		m, err := g.Tx.Message(p.ID)
		if err != nil {
			return err
		}
		if m != nil {
			continue
		}
		ids = append(ids, p.ID)
		if len(ids) == limit {
			break
		}
	}
	_, err := g.Tx.DropPending(ids...)
	return err
}
