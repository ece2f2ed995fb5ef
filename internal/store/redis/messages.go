package redis

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
	"gopush/internal/store"
)

// messageStore keeps the messages and the owner of each key. It implements store.Store.
type messageStore struct {
	database
	data       *dataTracker
	maxStored  atomic.Int64
	sparing    store.Sparing
	idemWindow atomic.Int64 // idempotency window in milliseconds
}

// SetMaxStoredPerKey changes Config.MaxStoredPerKey. A key with more than n messages loses the
// excess at its next append.
func (s *messageStore) SetMaxStoredPerKey(n int) { s.maxStored.Store(int64(n)) }

// Sparing implements store.Backend.
func (s *messageStore) Sparing() *store.Sparing { return &s.sparing }

// SetIdempotencyWindow changes Config.IdempotencyWindow for later appends.
func (s *messageStore) SetIdempotencyWindow(d time.Duration) { s.idemWindow.Store(d.Milliseconds()) }

// maxBatchKeys is the maximum number of keys that DeleteKeys or ReadGroupBatch handles in one round
// trip.
const maxBatchKeys = 512

// Info implements store.Store.
func (s *messageStore) Info(ctx context.Context, key string) (store.Info, error) {
	r := s.InfoBatch(ctx, []string{key})[0]
	return r.Value, r.Err
}

// InfoBatch implements store.Shared.
func (s *messageStore) InfoBatch(ctx context.Context, keys []string) []store.Result[store.Info] {
	calls, times := make([]scriptCall, len(keys)), s.data.timeArgs()
	for i, key := range keys {
		calls[i] = scriptCall{infoScript, s.keyspace.names(key), times}
	}
	results := make([]store.Result[store.Info], len(keys))
	for i, reply := range s.redis.runBatch(ctx, calls) {
		results[i] = parseResult(reply, parseInfo, "info of", keys[i])
	}
	return results
}

// UnexpiredInfo implements store.Store. It removes the expired messages, because Redis would
// otherwise have to copy their payloads into Lua for every call.
func (s *messageStore) UnexpiredInfo(ctx context.Context, key string) (store.Info, error) {
	// Small steps let other commands run in between. The steps cover more than store.MaxCounted
	// messages, because the set of early messages may also name about twice as many deleted ones.
	const stepSize, maxSteps = 128, 4 * store.MaxCounted / 128

	for range maxSteps {
		args := append(s.data.timeArgs(), strconv.Itoa(stepSize))
		reply, err := s.redis.runScript(ctx, dropExpiredScript, s.keyspace.namesWithVersions(key), args...)
		if err != nil {
			break // A server that refuses writes can still answer Info.
		}
		if values, _ := reply.ToArray(); len(values) > 0 {
			return parseInfo(reply)
		}
	}
	return s.Info(ctx, key)
}

// parseInfo parses the reply of info.lua.
func parseInfo(reply rueidis.RedisMessage) (info store.Info, err error) {
	values, err := reply.AsIntSlice()
	switch {
	case err != nil:
		return info, err
	case len(values) == 1:
		return store.Info{Since: values[0]}, nil
	case len(values) != 6:
		return info, fmt.Errorf("info.lua replied %d values", len(values))
	}
	return store.Info{
		Last:     values[0],
		Added:    values[1],
		Since:    values[2],
		Exists:   values[3] > 0,
		IsStream: values[3] == 2,
		Length:   int(values[4]),
		First:    values[5],
	}, nil
}

// ClaimKey implements store.Epochs.
func (s *messageStore) ClaimKey(ctx context.Context, key string, owner store.Owner) (store.Info, error) {
	r := s.ClaimKeyBatch(ctx, []store.KeyClaim{{Key: key, Owner: owner}})[0]
	return r.Value, r.Err
}

// ClaimKeyBatch implements store.Shared.
func (s *messageStore) ClaimKeyBatch(ctx context.Context, claims []store.KeyClaim) []store.Result[store.Info] {
	calls, times := make([]scriptCall, len(claims)), s.data.timeArgs()
	for i, c := range claims {
		calls[i] = scriptCall{ownScript, s.keyspace.names(c.Key), []string{times[0], times[1], formatOwner(&c.Owner)}}
	}
	results := make([]store.Result[store.Info], len(claims))
	for i, reply := range s.redis.runBatch(ctx, calls) {
		results[i] = parseResult(reply, parseClaimReply, "own", claims[i].Key)
	}
	return results
}

// parseClaimReply parses the reply of own.lua.
func parseClaimReply(reply rueidis.RedisMessage) (store.Info, error) {
	values, err := reply.AsIntSlice()
	if err != nil {
		return store.Info{}, err
	}
	if err := parseOwnerRefusal(values); err != nil {
		return store.Info{}, err
	}
	return parseInfo(reply)
}

// parseOwnerRefusal returns a *store.OwnedError if a script replied that the key is registered to
// another owner. For any other reply it returns nil.
func parseOwnerRefusal(values []int64) error {
	if len(values) == 2 && values[0] == -1 {
		return &store.OwnedError{Epoch: values[1]}
	}
	return nil
}

// formatOwner formats o for the scripts. A nil owner is the empty string.
func formatOwner(o *store.Owner) string {
	if o == nil {
		return ""
	}
	return formatInt(o.Epoch) + " " + o.Name + " " + formatInt(o.Generation)
}

// Delete implements store.Store.
func (s *messageStore) Delete(ctx context.Context, key string, ids ...int64) (int, error) {
	streamIDs := formatValidStreamIDs(ids)
	if len(ids) > 0 && len(streamIDs) == 0 {
		return 0, s.redis.checkReady(ctx)
	}
	return s.remove(ctx, "delete from", deleteScript, key, streamIDs...)
}

var deleteKeyScript = newRemover("record", "remove", "deletekey")

// DeleteKeys implements store.Store. It takes one round trip for each maxBatchKeys keys, and starts
// no further batch after an error.
func (s *messageStore) DeleteKeys(ctx context.Context, keys []string) (existed int, err error) {
	for batch := range slices.Chunk(keys, maxBatchKeys) {
		calls, times := make([]scriptCall, len(batch)), s.data.timeArgs()
		for i, key := range batch {
			calls[i] = scriptCall{deleteKeyScript, s.keyspace.namesWithVersions(key), times}
		}
		for i, reply := range s.redis.runBatch(ctx, calls) {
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
func (s *messageStore) Trim(ctx context.Context, key string, keep int, minID int64) (int, error) {
	return s.remove(ctx, "trim", trimScript, key, strconv.Itoa(keep), formatStreamID(minID))
}

func (s *messageStore) remove(ctx context.Context, action string, sc script, key string, args ...string) (int, error) {
	reply, err := s.redis.runScript(ctx, sc, s.keyspace.namesWithVersions(key), append(s.data.timeArgs(), args...)...)
	if err != nil {
		return 0, fmt.Errorf("%s %q: %w", action, key, err)
	}
	n, err := reply.AsInt64()
	if n < 0 {
		return 0, message.ErrStream
	}
	return int(n), err
}

// WaitsForReplicas implements store.Shared.
func (s *messageStore) WaitsForReplicas() bool { return s.redis.waitsForReplicas() }

// AwaitReplicas implements store.Shared.
func (s *messageStore) AwaitReplicas(ctx context.Context, key string) error {
	if !s.redis.waitsForReplicas() {
		return nil
	}
	// Any read of the key will do, and its result is ignored. readDurable follows the read with a
	// dummy write and WAIT, and so waits until the replicas have all that the master has written.
	stream := s.keyspace.name(streamKind, key)
	if _, err := s.redis.readDurable(ctx, stream, s.redis.B().Xlen().Key(stream).Build()); err != nil {
		return fmt.Errorf("wait for the replicas of %q: %w", key, err)
	}
	return nil
}
