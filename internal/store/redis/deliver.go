package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/redis/rueidis"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
)

// ReadGroup implements store.Groups.
func (s *groupStore) ReadGroup(ctx context.Context, q message.GroupRead) ([]message.Message, error) {
	return s.readGroup(ctx, q)
}

// errDeliveryTooLarge means that readgroup.lua delivered no messages to a consumer, because they
// would exceed the byte limit of the read.
var errDeliveryTooLarge = errors.New("the messages exceed the limit")

// ReadGroupBatch implements store.MessageBatcher. The Redis client pipelines the concurrent calls.
func (s *groupStore) ReadGroupBatch(ctx context.Context, reads []message.GroupRead) []message.GroupResult {
	results := make([]message.GroupResult, len(reads))
	parallel.Each(len(reads), maxBatchKeys, func(i int) error {
		r := &results[i]
		r.Messages, r.Err = s.readGroup(ctx, reads[i], strconv.Itoa(message.BatchOverhead))
		if errors.Is(r.Err, errDeliveryTooLarge) {
			*r = message.GroupResult{NeedsSingleRead: true}
		}
		return nil
	})
	return results
}

// readGroup calls readgroup.lua to deliver new messages to a consumer. The strings in the last
// parameter are passed to the script after its required arguments.
func (s *groupStore) readGroup(ctx context.Context, q message.GroupRead, optional ...string) ([]message.Message, error) {
	asOf := ""
	if !q.AsOf.IsZero() {
		asOf = formatInt(q.AsOf.UnixMilli())
	}
	args := []string{
		q.Consumer, strconv.Itoa(q.Count), strconv.Itoa(q.MaxBytes), formatBool(q.NoAck), s.maxGroupsArg(),
		formatInt(s.maxStored()), asOf,
	}
	values, err := s.runGroup(ctx, readGroupScript, "read", q.Key, q.Group, append(args, optional...)...)
	if err != nil {
		return nil, err
	}
	return parseEntries(q.Key, values)
}

// ReadPending implements store.Groups.
func (s *groupStore) ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) ([]message.Delivery, error) {
	values, err := s.runGroup(ctx, readPendingScript, "read", key, group, consumer, formatStreamID(after), strconv.Itoa(count), strconv.Itoa(maxBytes), s.maxGroupsArg())
	if err != nil {
		return nil, err
	}
	return parseAll(values, func(e *rueidis.RedisMessage) (message.Delivery, error) {
		m, err := parseEntry(key, e)
		return message.Delivery{Message: m, Missing: m.Expires.IsZero()}, err
	})
}

// Ack implements store.Groups.
func (s *groupStore) Ack(ctx context.Context, key, group string, ids ...int64) (int, error) {
	name := s.keyspace.name(streamKind, key)
	if err := s.redis.checkReadyFor(ctx, name); err != nil {
		return 0, err
	}
	streamIDs := formatValidStreamIDs(ids)
	if len(streamIDs) == 0 {
		return 0, nil
	}
	n, err := s.redis.write(ctx, name, s.redis.B().Xack().Key(name).Group(group).Id(streamIDs...).Build())
	if err != nil {
		return 0, fmt.Errorf("acknowledge in group %q of %q: %w", group, key, err)
	}
	return n, nil
}

// ClaimPending implements store.Groups.
func (s *groupStore) ClaimPending(ctx context.Context, c message.PendingClaim, ids []int64) ([]message.Message, error) {
	args := append(s.claimArgs(&c), formatID(c.Last))
	for _, id := range ids {
		args = append(args, formatStreamID(id))
	}
	values, err := s.runGroup(ctx, claimScript, "claim in", c.Key, c.Group, args...)
	if err != nil {
		return nil, err
	}
	return parseEntries(c.Key, values)
}

// claimArgs returns the arguments for claiming.lua.
func (s *groupStore) claimArgs(c *message.PendingClaim) []string {
	delivered := s.now.millis()
	if !c.Delivered.IsZero() {
		delivered = formatInt(c.Delivered.UnixMilli())
	}
	return []string{
		c.Consumer, formatMillis(c.MinIdle), delivered, formatInt(c.Count), formatBool(c.JustID), formatBool(c.Force),
		strconv.Itoa(c.MaxBytes), s.maxGroupsArg(),
	}
}

// AutoClaim implements store.Groups.
func (s *groupStore) AutoClaim(ctx context.Context, c message.PendingClaim, from int64, count int) (claimed []message.Message, deleted []int64, next int64, err error) {
	c.Count, c.Force = -1, false
	args := append(s.claimArgs(&c), formatStreamID(from), strconv.Itoa(count))
	values, err := s.runGroup(ctx, autoClaimScript, "claim in", c.Key, c.Group, args...)
	if err == nil {
		claimed, deleted, next, err = parseAutoClaim(c.Key, values)
	}
	return claimed, deleted, next, err
}

// parseAutoClaim parses the reply of autoclaim.lua.
func parseAutoClaim(key string, values []rueidis.RedisMessage) (claimed []message.Message, deleted []int64, next int64, err error) {
	if len(values) != 3 {
		return nil, nil, 0, fmt.Errorf("autoclaim.lua replied %d values", len(values))
	}
	t := tuple{values: values}
	claimed, err = parseEntries(key, t.array(0))
	deleted = t.parseAt(1, parseStreamIDs)
	if t.text(2) != "" {
		next = t.streamID(2)
	}
	if err = cmp.Or(err, t.err); err != nil {
		return nil, nil, 0, err
	}
	return claimed, deleted, next, nil
}
