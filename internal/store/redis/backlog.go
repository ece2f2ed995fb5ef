package redis

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/redis/rueidis"

	"gopush/internal/channel"
	"gopush/internal/message"
)

var backlogScript = newReader("record", "backlog")

// BacklogBatch implements channel.Backlogs. It needs a script, because XRANGE cannot limit bytes.
func (s *Store) BacklogBatch(ctx context.Context, queries []channel.BacklogQuery) []channel.Result[channel.Backlog] {
	calls, times := make([]scriptCall, len(queries)), s.times()
	for i, q := range queries {
		args := []string{times[0], times[1], formatMid(q.After), formatID(q.After), strconv.Itoa(q.Limit), strconv.Itoa(q.MaxBytes)}
		calls[i] = scriptCall{backlogScript, []string{s.name(recordKind, q.Key), s.name(streamKind, q.Key)}, args}
	}
	results := make([]channel.Result[channel.Backlog], len(queries))
	for i, r := range s.runBatch(ctx, calls) {
		key := queries[i].Key
		parse := func(m rueidis.RedisMessage) (channel.Backlog, error) { return s.parseBacklog(key, m) }
		results[i] = parseResult(r, parse, "read", key)
	}
	return results
}

// parseBacklog reads the reply of backlog.lua.
func (s *Store) parseBacklog(key string, reply rueidis.RedisMessage) (channel.Backlog, error) {
	values, err := reply.ToArray()
	if err != nil || len(values) < 2 {
		return channel.Backlog{}, errors.Join(fmt.Errorf("backlog.lua replied %d values", len(values)), err)
	}
	last, errLast := values[0].AsInt64()
	since, errSince := values[1].AsInt64()
	b := channel.Backlog{Last: last, Since: since, TooLong: len(values) == 2}
	if err := errors.Join(errLast, errSince); err != nil || b.TooLong {
		return b, err
	}
	entries, err := values[2].ToArray()
	if err != nil {
		return b, err
	}
	now := s.cfg.Now()
	b.Messages = make([]message.Message, 0, len(entries))
	for i := range entries {
		m, err := parseEntry(key, &entries[i])
		if err != nil {
			return b, err
		}
		if m.Expires.After(now) {
			b.Messages = append(b.Messages, m)
		}
	}
	return b, nil
}
