package redis

import (
	"context"
	"fmt"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// runMultiKey runs a script that takes several keys and replies with one value for each key. Each
// item is the request for one key, and gets one reply, in order. The function "fit" returns how
// many leading items fit into one call (at least one), and the function "build" returns the call
// for those items.
//
// One call for many keys costs Redis much less than one call per key, but all Redis keys of a call
// must be on one server. So each key gets its own call in a Redis Cluster, and behind a proxy that
// has answered a call with CROSSSLOT. All calls share one round trip.
func (c *caller) runMultiKey[T any](ctx context.Context, items []T, fit func([]T) int, build func([]T) scriptCall) []reply {
	replies := make([]reply, 0, len(items))
	isSharded := c.pool.isCluster() || c.isSharded.Load()
	var chunks [][]T
	for len(items) > 0 {
		n := 1
		if !isSharded {
			n = fit(items)
		}
		chunks, items = append(chunks, items[:n]), items[n:]
	}
	calls := make([]scriptCall, len(chunks))
	for i, chunk := range chunks {
		calls[i] = build(chunk)
	}
	for i, r := range c.runBatch(ctx, calls) {
		if len(chunks[i]) > 1 && isCrossSlot(r.Err) {
			c.isSharded.Store(true)
			replies = append(replies, c.runMultiKey(ctx, chunks[i], fit, build)...)
		} else {
			replies = appendKeyReplies(replies, &calls[i], r, len(chunks[i]))
		}
	}
	return replies
}

// appendKeyReplies splits r, the reply to a call for n keys, and appends one reply for each key.
func appendKeyReplies(replies []reply, call *scriptCall, r reply, n int) []reply {
	var values []rueidis.RedisMessage
	if r.Err == nil {
		values, _ = r.Value.ToArray() // a reply that is not an array counts as zero values
	}
	if r.Err == nil && len(values) != n {
		outcome := store.ErrUnknown
		if call.isReadOnly {
			outcome = store.ErrUnavailable
		}
		r.Err = fmt.Errorf("%w: a script replied for %d of %d keys", outcome, len(values), n)
	}
	for i := range n {
		if r.Err == nil {
			r.Value = values[i]
		}
		replies = append(replies, r)
	}
	return replies
}

// countFitting returns how many leading parts fit into one call, at least one. A call has at most
// maxAppendKeys parts, maxCallBytes bytes and maxValues messages or items. The function "size"
// returns the number of values and of bytes in a part.
func countFitting[T any](parts []T, maxValues int, size func(*T) (values, bytes int)) int {
	n, values, bytes := 0, 0, 0
	for ; n < min(maxAppendKeys, len(parts)); n++ {
		v, b := size(&parts[n])
		values, bytes = values+v, bytes+b
		if n > 0 && (values > maxValues || bytes > maxCallBytes) {
			break
		}
	}
	return n
}
