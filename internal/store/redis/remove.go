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
func (s *Store) Delete(ctx context.Context, key string, ids ...int64) (int, error) {
	streamIDs := make([]string, 0, len(ids))
	for _, id := range ids {
		if id > 0 {
			streamIDs = append(streamIDs, formatStreamID(id))
		}
	}
	if len(ids) > 0 && len(streamIDs) == 0 {
		return 0, s.checkReady(ctx)
	}
	return s.remove(ctx, "delete from", deleteScript, key, streamIDs...)
}

var deleteKeyScript = newRemover("record", "remove", "deletekey")

// DeleteKeys implements store.Store. It takes one round trip for each maxBatchKeys keys, and starts
// no further batch after an error.
func (s *Store) DeleteKeys(ctx context.Context, keys []string) (existed int, err error) {
	for batch := range slices.Chunk(keys, maxBatchKeys) {
		calls, times := make([]scriptCall, len(batch)), s.timeArgs()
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
func (s *Store) Trim(ctx context.Context, key string, keep int, minID int64) (int, error) {
	return s.remove(ctx, "trim", trimScript, key, strconv.Itoa(keep), formatStreamID(minID))
}

func (s *Store) remove(ctx context.Context, action string, sc script, key string, args ...string) (int, error) {
	reply, err := s.runKeyScript(ctx, sc, key, args...)
	if err != nil {
		return 0, fmt.Errorf("%s %q: %w", action, key, err)
	}
	n, err := reply.AsInt64()
	return int(n), err
}
