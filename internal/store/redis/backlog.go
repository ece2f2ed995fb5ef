package redis

import (
	"context"
	"errors"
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

// BacklogBatch implements store.BacklogBatcher. It uses a script, because XRANGE cannot limit the
// size of its reply in bytes.
func (s *Store) BacklogBatch(ctx context.Context, queries []store.BacklogQuery) []store.Result[store.Backlog] {
	fit := func(queries []store.BacklogQuery) int { return min(len(queries), maxBacklogKeys) }
	results := make([]store.Result[store.Backlog], len(queries))
	for i, r := range runMultiKey(ctx, s, queries, fit, s.backlogCall) {
		key := queries[i].Key
		parse := func(m rueidis.RedisMessage) (store.Backlog, error) { return s.parseBacklog(key, m) }
		results[i] = parseResult(r, parse, "read", key)
	}
	return results
}

func (s *Store) backlogCall(queries []store.BacklogQuery) scriptCall {
	names := make([]string, 0, 2*len(queries))
	args := slices.Grow(s.timeArgs(), 4*len(queries))
	for _, q := range queries {
		names = append(names, s.name(recordKind, q.Key), s.name(streamKind, q.Key))
		args = append(args, formatID(q.After), "("+formatStreamID(q.After), strconv.Itoa(q.Limit), strconv.Itoa(q.MaxBytes))
	}
	return scriptCall{backlogScript, names, args}
}

// parseBacklog reads the reply of backlog.lua for one key.
func (s *Store) parseBacklog(key string, reply rueidis.RedisMessage) (store.Backlog, error) {
	values, err := reply.ToArray()
	if err != nil {
		return store.Backlog{}, fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	if len(values) < 2 {
		return store.Backlog{}, fmt.Errorf("backlog.lua replied %d values", len(values))
	}
	last, errLast := values[0].AsInt64()
	since, errSince := values[1].AsInt64()
	b := store.Backlog{Last: last, Since: since, TooLong: len(values) == 2}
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
