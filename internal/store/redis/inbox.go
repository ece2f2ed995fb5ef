package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

var (
	headsScript       = newReader("record", "heads")
	getMessagesScript = newReader("getmessages")
	marksScript       = newReader("items", "marks")
	getItemsScript    = newReader("getitems")
)

// ReadHeads implements store.Shared.
func (s *messageStore) ReadHeads(ctx context.Context, queries []store.HeadQuery) []store.Result[store.HeadPage] {
	calls, times := make([]scriptCall, len(queries)), s.data.timeArgs()
	for i, q := range queries {
		args := []string{formatID(q.After), formatStreamID(q.To), strconv.Itoa(q.Min), strconv.Itoa(q.Limit)}
		calls[i] = scriptCall{headsScript, s.keyspace.names(q.Key), slices.Concat(times, args)}
	}
	results := make([]store.Result[store.HeadPage], len(queries))
	for i, r := range s.redis.runBatch(ctx, calls) {
		results[i] = parseResult(r, parseHeadPage, "read", queries[i].Key)
	}
	return results
}

// parseHeadPage parses the reply of heads.lua.
func parseHeadPage(reply rueidis.RedisMessage) (page store.HeadPage, err error) {
	values, err := reply.ToArray()
	if err != nil || len(values) != 3 {
		return page, fmt.Errorf("heads.lua replied %d values", len(values))
	}
	if page.Info, err = parseInfo(values[0]); err != nil {
		return page, err
	}
	if page.After, err = values[1].AsInt64(); err != nil {
		return page, err
	}
	packed, err := values[2].AsBytes()
	if err != nil {
		return page, err
	}
	page.Heads, err = store.ParseHeads(packed)
	for i := range page.Heads {
		const idsPerMilli = 10_000
		h := &page.Heads[i]
		h.ID = int64(uint64(h.ID)>>16)*idsPerMilli + h.ID&0xffff
	}
	if page.After < 0 && len(page.Heads) > 0 {
		page.After = page.Heads[len(page.Heads)-1].ID - 1
	}
	return page, err
}

// GetMessages implements store.Shared.
func (s *messageStore) GetMessages(ctx context.Context, queries []store.MessageQuery) []store.Result[[]message.Message] {
	calls := make([]scriptCall, len(queries))
	for i, q := range queries {
		calls[i] = scriptCall{script: getMessagesScript, names: []string{s.keyspace.name(streamKind, q.Key)}}
		for _, id := range q.IDs {
			calls[i].args = append(calls[i].args, formatStreamID(id))
		}
	}
	results, now := make([]store.Result[[]message.Message], len(queries)), s.now()
	for i, r := range s.redis.runBatch(ctx, calls) {
		parse := func(reply rueidis.RedisMessage) ([]message.Message, error) {
			entries, err := reply.ToArray()
			if err != nil {
				return nil, err
			}
			found, err := parseEntries(queries[i].Key, entries)
			return slices.DeleteFunc(found, func(m message.Message) bool { return !m.Expires.After(now) }), err
		}
		results[i] = parseResult(r, parse, "read", queries[i].Key)
	}
	return results
}

// ReadMarks implements store.Shared.
func (s *itemStore) ReadMarks(ctx context.Context, queries []store.MarkQuery) []store.Result[store.MarkList] {
	n, now := len(queries), s.now.millis()
	calls := make([]scriptCall, 2*n)
	for i, q := range queries {
		calls[i] = scriptCall{marksScript, s.keyspace.itemNames(q.MarkSet), []string{now, q.Prefix, formatInt(q.Fresh), string(q.Only)}}
		calls[n+i] = scriptCall{marksScript, s.keyspace.itemNames(q.PositionSet), []string{now, q.Prefix, "", ""}}
		if len(q.ExtraNames) > 0 {
			calls = append(calls, scriptCall{getItemsScript, []string{s.keyspace.name(itemKind, q.ExtraSet)}, q.ExtraNames})
		}
	}
	var replies []reply
	// The marks must be read before the positions. A pipeline keeps its order only within one
	// server, so several servers need two round trips.
	if s.redis.pool.isCluster() || s.redis.isSharded.Load() {
		replies = s.redis.runBatch(ctx, calls[:n])
		calls = calls[n:]
	}
	replies = append(replies, s.redis.runBatch(ctx, calls)...)
	results := make([]store.Result[store.MarkList], n)
	extra := replies[2*n:]
	for i, q := range queries {
		list, marksErr := parseMarkList(q.MarkSet, replies[i])
		positions, positionsErr := parseMarkList(q.PositionSet, replies[n+i])
		list.Positions = positions.Marks
		var extraErr error
		if len(q.ExtraNames) > 0 {
			extraErr = extra[0].Err
			if extraErr == nil {
				list.Extra, extraErr = appendStoredItems(nil, q.ExtraSet, q.ExtraNames, &extra[0].Value, s.now())
			}
			extra = extra[1:]
		}
		results[i] = store.Result[store.MarkList]{Value: list, Err: cmp.Or(marksErr, positionsErr, extraErr)}
	}
	return results
}

// parseMarkList parses the reply of marks.lua.
func parseMarkList(set string, r reply) (list store.MarkList, err error) {
	if r.Err != nil {
		return list, r.Err
	}
	values, err := r.Value.AsStrSlice()
	if err != nil || len(values) < 2 {
		return list, errMalformedItem
	}
	if list.Count, err = strconv.Atoi(values[0]); err != nil {
		return list, errMalformedItem
	}
	list.Plain = []byte(values[1])
	for i := 2; i+1 < len(values); i += 2 {
		it, err := parseItem(set, values[i], values[i+1])
		if err != nil {
			return list, err
		}
		list.Marks = append(list.Marks, it)
	}
	return list, nil
}
