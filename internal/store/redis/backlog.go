package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

var backlogScript = newReader("record", "backlog")

// maxBacklogKeys is the maximum number of keys in one call of backlog.lua. A call for many keys
// costs Redis about half as much as one call for each.
const maxBacklogKeys = 16

// BacklogBatch implements store.Shared. It uses a script, because XRANGE cannot limit the
// size of its reply in bytes.
func (s *messageStore) BacklogBatch(ctx context.Context, queries []store.BacklogQuery) []store.Result[store.Backlog] {
	fit := func(queries []store.BacklogQuery) int { return min(len(queries), maxBacklogKeys) }
	results := make([]store.Result[store.Backlog], len(queries))
	for i, r := range s.redis.runMultiKey(ctx, queries, fit, s.backlogCall) {
		key := queries[i].Key
		parse := func(m rueidis.RedisMessage) (store.Backlog, error) { return s.parseBacklog(key, m) }
		results[i] = parseResult(r, parse, "read", key)
	}
	return results
}

func (s *messageStore) backlogCall(queries []store.BacklogQuery) scriptCall {
	names := make([]string, 0, 2*len(queries))
	args := slices.Grow(s.data.timeArgs(), 4*len(queries))
	for _, q := range queries {
		names = append(names, s.keyspace.name(recordKind, q.Key), s.keyspace.name(streamKind, q.Key))
		args = append(args, formatID(q.After), "("+formatStreamID(q.After), strconv.Itoa(q.Limit), strconv.Itoa(q.MaxBytes))
	}
	return scriptCall{backlogScript, names, args}
}

// parseBacklog reads the reply of backlog.lua for one key.
func (s *messageStore) parseBacklog(key string, reply rueidis.RedisMessage) (store.Backlog, error) {
	values, err := reply.ToArray()
	if err != nil {
		return store.Backlog{}, unavailable(err)
	}
	if len(values) < 2 {
		return store.Backlog{}, fmt.Errorf("backlog.lua replied %d values", len(values))
	}
	t := tuple{values: values}
	b := store.Backlog{Last: t.number(0), Since: t.number(1), TooLong: len(values) == 2}
	if b.TooLong {
		return b, t.err
	}
	entries, now := t.array(2), s.now()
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
	return b, t.err
}

var excerptScript = newReader("excerpt")

// RangeBatch implements store.MessageBatcher. Redis applies the limits, so large messages that do
// not fit are not sent over the network.
func (s *messageStore) RangeBatch(ctx context.Context, queries []message.RangeQuery) ([]message.Excerpt, error) {
	calls, now := make([]scriptCall, len(queries)), s.now.millis()
	for i, q := range queries {
		start, end := formatStreamID(q.From), formatStreamID(q.To)
		if q.Reverse {
			start, end = end, start
		}
		calls[i] = scriptCall{excerptScript, []string{s.keyspace.name(streamKind, q.Key)}, []string{
			now, start, end, formatBool(q.Reverse), strconv.Itoa(q.Limit), strconv.Itoa(q.MaxBytes),
			strconv.Itoa(message.BatchOverhead),
		}}
	}
	excerpts := make([]message.Excerpt, len(queries))
	for i, reply := range s.redis.runBatch(ctx, calls) {
		key := queries[i].Key
		r := parseResult(reply, func(m rueidis.RedisMessage) (message.Excerpt, error) { return parseExcerpt(key, m) }, "read", key)
		if r.Err != nil {
			return nil, r.Err
		}
		excerpts[i] = r.Value
	}
	return excerpts, nil
}

// parseExcerpt reads the reply of excerpt.lua.
func parseExcerpt(key string, reply rueidis.RedisMessage) (e message.Excerpt, err error) {
	values, err := reply.ToArray()
	if err != nil || len(values) == 0 {
		return e, fmt.Errorf("excerpt.lua replied no values: %v", err)
	}
	e.Complete, err = values[0].AsBool()
	if err == nil {
		e.Messages, err = parseEntries(key, values[1:])
	}
	return e, err
}
