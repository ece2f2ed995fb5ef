package redis

import (
	"context"
	"fmt"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// InfoBatch implements store.RecordBatcher.
func (s *Store) InfoBatch(ctx context.Context, keys []string) []store.Result[store.Info] {
	calls, times := make([]scriptCall, len(keys)), s.timeArgs()
	for i, key := range keys {
		calls[i] = scriptCall{infoScript, s.names(key), times}
	}
	results := make([]store.Result[store.Info], len(keys))
	for i, reply := range s.runBatch(ctx, calls) {
		results[i] = parseResult(reply, parseInfo, "info of", keys[i])
	}
	return results
}

// ClaimKeyBatch implements store.RecordBatcher.
func (s *Store) ClaimKeyBatch(ctx context.Context, claims []store.Claim) []store.Result[store.Info] {
	calls, times := make([]scriptCall, len(claims)), s.timeArgs()
	for i, c := range claims {
		calls[i] = scriptCall{ownScript, s.names(c.Key), []string{times[0], times[1], formatOwner(&c.Owner)}}
	}
	results := make([]store.Result[store.Info], len(claims))
	for i, reply := range s.runBatch(ctx, calls) {
		results[i] = parseResult(reply, parseClaimReply, "own", claims[i].Key)
	}
	return results
}

// A reply is the outcome of one script call. Its error wraps store.ErrUnavailable or
// store.ErrUnknown.
type reply = store.Result[rueidis.RedisMessage]

// parseResult parses a reply with the function "parse". It adds the action and the key to the text
// of any error.
func parseResult[T any](r reply, parse func(rueidis.RedisMessage) (T, error), action, key string) (result store.Result[T]) {
	if result.Err = r.Err; r.Err == nil {
		result.Value, result.Err = parse(r.Value)
	}
	if result.Err != nil {
		result.Err = fmt.Errorf("%s %q: %w", action, key, result.Err)
	}
	return result
}

// runBatch sends calls of one script in one pipeline for each server, and returns their replies in
// order. Calls for a server that is known to be unreachable fail at once. If the script only reads,
// the calls are sent once more when a connection breaks.
func (s *Store) runBatch(ctx context.Context, calls []scriptCall) []reply {
	replies := make([]reply, len(calls))
	ready, indexes := make([]scriptCall, 0, len(calls)), make([]int, 0, len(calls))
	for i := range calls {
		if replies[i].Err = s.checkReadyFor(ctx, calls[i].names[0]); replies[i].Err == nil {
			ready, indexes = append(ready, calls[i]), append(indexes, i)
		}
	}
	if len(ready) == 0 {
		return replies
	}
	isReadOnly := calls[0].isReadOnly
	for i, result := range s.send(ctx, ready) {
		value, err := result.ToMessage()
		if err != nil && isReadOnly {
			err = fmt.Errorf("%w: %w", store.ErrUnavailable, err)
		}
		replies[indexes[i]] = reply{Value: value, Err: s.classifyError(err)}
	}
	return replies
}

// send sends calls of one script. It waits for the replicas if the script's changes must be
// durable, and retries once after a lost connection if the script only reads.
func (s *Store) send(ctx context.Context, calls []scriptCall) []rueidis.RedisResult {
	if calls[0].isDurable {
		return s.runDurable(ctx, calls)
	}
	results := s.runPipeline(ctx, calls)
	for _, r := range results {
		if calls[0].isReadOnly && isConnectionLost(ctx, r.Error()) {
			return s.runPipeline(ctx, calls)
		}
	}
	return results
}
