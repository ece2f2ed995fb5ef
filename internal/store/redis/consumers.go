package redis

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
)

// CreateConsumer implements store.Groups.
func (s *groupStore) CreateConsumer(ctx context.Context, key, group, consumer string) (bool, error) {
	n, err := s.runGroupCount(ctx, createConsumerScript, "create a consumer in", key, group, consumer, s.maxGroupsArg())
	return n > 0, err
}

// DeleteConsumer implements store.Groups.
func (s *groupStore) DeleteConsumer(ctx context.Context, key, group, consumer string) (pending int, err error) {
	return s.runGroupCount(ctx, deleteConsumerScript, "delete a consumer of", key, group, consumer)
}

// Consumers implements store.Groups.
func (s *groupStore) Consumers(ctx context.Context, key, group string) ([]message.Consumer, error) {
	values, err := s.runGroup(ctx, consumersScript, "consumers of", key, group)
	if err != nil {
		return nil, err
	}
	consumers, err := parseAll(values, parseConsumer)
	if err != nil {
		return nil, fmt.Errorf("consumers of group %q of %q: %w", group, key, err)
	}
	return consumers, nil
}

// parseConsumer parses a consumer's name, its number of pending entries and, if present, the time
// of its last activity in Unix milliseconds.
func parseConsumer(r *rueidis.RedisMessage) (message.Consumer, error) {
	t := parseTuple(r, 2, "no consumer")
	c := message.Consumer{Name: t.text(0), Pending: int(t.number(1))}
	if len(t.values) > 2 {
		c.Seen = time.UnixMilli(t.number(2))
	}
	return c, t.err
}

// Pending implements store.Groups.
func (s *groupStore) Pending(ctx context.Context, key, group string) (message.PendingSummary, error) {
	values, err := s.runGroup(ctx, pendingScript, "pending in", key, group)
	if err != nil {
		return message.PendingSummary{}, err
	}
	sum, err := parseSummary(&values[0])
	if err != nil {
		return sum, fmt.Errorf("pending in group %q of %q: %w", group, key, err)
	}
	return sum, nil
}

// parseSummary parses the summary reply of XPENDING: the number of pending entries, the first and
// last ID, and the number for each consumer.
func parseSummary(r *rueidis.RedisMessage) (sum message.PendingSummary, err error) {
	t := parseTuple(r, 4, "no summary")
	sum.Count = int(t.number(0))
	if sum.Count > 0 {
		sum.First, sum.Last = t.streamID(1), t.streamID(2)
		sum.Consumers, err = parseAll(t.array(3), parseConsumer)
	}
	return sum, cmp.Or(t.err, err)
}

// PendingRange implements store.Groups.
func (s *groupStore) PendingRange(ctx context.Context, key, group string, f message.PendingFilter) (pending []message.Pending, err error) {
	values, err := s.runGroup(ctx, pendingRangeScript, "pending in", key, group,
		formatStreamID(f.From), formatStreamID(f.To), strconv.Itoa(f.Count), f.Consumer, formatMillis(f.MinIdle))
	if err != nil {
		return nil, err
	}
	if pending, err = parseAll(values, parsePending); err != nil {
		return nil, fmt.Errorf("pending in group %q of %q: %w", group, key, err)
	}
	return pending, nil
}

// parsePending parses a pending entry: ID, consumer, time of delivery and delivery count.
func parsePending(r *rueidis.RedisMessage) (message.Pending, error) {
	t := parseTuple(r, 4, "nothing pending")
	p := message.Pending{ID: t.streamID(0), Consumer: t.text(1), Delivered: time.UnixMilli(t.number(2)), Count: t.number(3)}
	return p, t.err
}
