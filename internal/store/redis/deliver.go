package redis

import (
	"context"
	"fmt"
	"strconv"

	"github.com/redis/rueidis"

	"gopush/internal/message"
)

// ReadGroup implements store.Groups.
func (s *Store) ReadGroup(ctx context.Context, q message.GroupRead) ([]message.Message, error) {
	return s.readGroup(ctx, q)
}

// readGroup calls readgroup.lua to deliver new messages to a consumer. The strings in the last
// parameter are passed to the script after its required arguments.
func (s *Store) readGroup(ctx context.Context, q message.GroupRead, optional ...string) ([]message.Message, error) {
	args := []string{
		q.Consumer, strconv.Itoa(q.Count), strconv.Itoa(q.MaxBytes), formatBool(q.NoAck), s.maxGroupsArg(),
		strconv.FormatInt(s.maxStored.Load(), 10),
	}
	values, err := s.runGroup(ctx, readGroupScript, "read", q.Key, q.Group, append(args, optional...)...)
	if err != nil {
		return nil, err
	}
	return parseEntries(q.Key, values)
}

func parseEntries(key string, entries []rueidis.RedisMessage) (messages []message.Message, err error) {
	for i := range entries {
		m, err := parseEntry(key, &entries[i])
		if err != nil {
			return nil, err
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// ReadPending implements store.Groups.
func (s *Store) ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) (found []message.Delivery, err error) {
	values, err := s.runGroup(ctx, readPendingScript, "read", key, group, consumer, formatStreamID(after), strconv.Itoa(count), strconv.Itoa(maxBytes), s.maxGroupsArg())
	if err != nil {
		return nil, err
	}
	for i := range values {
		m, err := parseEntry(key, &values[i])
		if err != nil {
			return nil, err
		}
		found = append(found, message.Delivery{Message: m, Missing: m.Expires.IsZero()})
	}
	return found, nil
}

// Ack implements store.Groups.
func (s *Store) Ack(ctx context.Context, key, group string, ids ...int64) (int, error) {
	name := s.name(streamKind, key)
	if err := s.checkReadyFor(ctx, name); err != nil {
		return 0, err
	}
	streamIDs := make([]string, 0, len(ids))
	for _, id := range ids {
		if id > 0 {
			streamIDs = append(streamIDs, formatStreamID(id))
		}
	}
	if len(streamIDs) == 0 {
		return 0, nil
	}
	n, err := s.doDurable(ctx, name, s.client.B().Xack().Key(name).Group(group).Id(streamIDs...).Build())[0].AsInt64()
	if err != nil {
		return 0, fmt.Errorf("acknowledge in group %q of %q: %w", group, key, s.classifyError(err))
	}
	return int(n), nil
}

// Claim implements store.Groups.
func (s *Store) Claim(ctx context.Context, c message.Claim, ids []int64) ([]message.Message, error) {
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
func (s *Store) claimArgs(c *message.Claim) []string {
	delivered := strconv.FormatInt(s.nowMillis(), 10)
	if !c.Delivered.IsZero() {
		delivered = strconv.FormatInt(c.Delivered.UnixMilli(), 10)
	}
	return []string{
		c.Consumer, formatMillis(c.MinIdle), delivered, strconv.FormatInt(c.Count, 10), formatBool(c.JustID), formatBool(c.Force),
		strconv.Itoa(c.MaxBytes), s.maxGroupsArg(),
	}
}

// AutoClaim implements store.Groups.
func (s *Store) AutoClaim(ctx context.Context, c message.Claim, from int64, count int) (claimed []message.Message, deleted []int64, next int64, err error) {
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
	entries, err := values[0].ToArray()
	if err != nil {
		return nil, nil, 0, err
	}
	if claimed, err = parseEntries(key, entries); err != nil {
		return nil, nil, 0, err
	}
	if deleted, err = parseStreamIDs(&values[1]); err != nil {
		return nil, nil, 0, err
	}
	if at, err := values[2].ToString(); err != nil || at == "" {
		return claimed, deleted, 0, err
	}
	next, err = parseStreamID(&values[2])
	return claimed, deleted, next, err
}
