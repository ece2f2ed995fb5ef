package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/redis/rueidis"
)

// Delete implements store.Store.
func (s *Store) Delete(ctx context.Context, key string, mids ...int64) (int, error) {
	ids := make([]string, 0, len(mids))
	for _, mid := range mids {
		if mid > 0 {
			ids = append(ids, formatID(mid))
		}
	}
	if len(mids) > 0 && len(ids) == 0 {
		return 0, s.ready(ctx)
	}
	return s.remove(ctx, "delete from", deleteScript, key, ids...)
}

var deleteKeyScript = newRemover("record", "remove", "deletekey")

// DeleteKeys implements store.Store. It takes one round trip for each batchKeys keys, and starts
// no further batch after an error.
func (s *Store) DeleteKeys(ctx context.Context, keys []string) (existed int, err error) {
	for batch := range slices.Chunk(keys, batchKeys) {
		calls, times := make([]scriptCall, len(batch)), s.times()
		for i, key := range batch {
			calls[i] = scriptCall{deleteKeyScript, s.names(key), times}
		}
		for i, reply := range s.runBatch(ctx, calls) {
			r := parseResult(reply, func(m rueidis.RedisMessage) (int64, error) { return m.AsInt64() }, "delete", batch[i])
			existed, err = existed+int(r.Value), cmp.Or(err, r.Err)
		}
		if err != nil {
			return existed, err
		}
	}
	return existed, nil
}

// Trim implements store.Store.
func (s *Store) Trim(ctx context.Context, key string, keep int, minMid int64) (int, error) {
	return s.remove(ctx, "trim", trimScript, key, strconv.Itoa(keep), formatID(minMid))
}

func (s *Store) remove(ctx context.Context, what string, sc script, key string, args ...string) (int, error) {
	reply, err := s.runKey(ctx, sc, key, args...)
	if err != nil {
		return 0, fmt.Errorf("%s %q: %w", what, key, err)
	}
	n, err := reply.AsInt64()
	return int(n), err
}
