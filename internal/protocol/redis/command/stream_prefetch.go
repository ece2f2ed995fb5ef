package command

import (
	"context"
	"math"

	"gopush/internal/message"
)

// maxKeysPerBatch is the maximum number of keys that one command reads from a shared store at the
// same time.
const maxKeysPerBatch = 512

// prefetched holds the messages of one XREAD stream that were read as part of a batch.
type prefetched message.Excerpt

// within returns the first prefetched messages, at most count of them, and reports whether they can
// replace a call of Keys.Range with the same limits. They cannot if they exceed maxBytes, or if
// they are fewer than count and the store may have more.
func (p *prefetched) within(count, maxBytes int) ([]message.Message, bool) {
	messages := p.Messages[:min(len(p.Messages), count)]
	return messages, (p.Complete || len(messages) == count) && payloadSize(messages) <= maxBytes
}

// prefetch reads the given streams in one batch of at most maxBytes bytes. The slice parameter
// named at has one pointer per stream. A pointer is nil unless the read is blocking, and then
// points to the ID after which to read. If that ID is the placeholder message.LastID, prefetch
// replaces it with the key's last ID, as streamRead.read does.
func (l *streamRead) prefetch(ctx context.Context, streams []streamPosition, at []*int64, maxBytes int) ([]prefetched, error) {
	var (
		all     = make([]prefetched, len(streams))
		queries []message.RangeQuery
		keys    []string
		// These slices hold indexes into streams. ranged[n] is the stream that queries[n] reads.
		// resolved[n] is the stream of keys[n], a key whose last ID must be looked up.
		ranged, resolved []int
	)
	for i, p := range streams {
		after := p.after
		if at[i] != nil {
			after = *at[i]
		}
		q := message.RangeQuery{
			Key: p.key, To: math.MaxInt64, Limit: limitCount(l.count, smallReadMessages), MaxBytes: min(maxBytes/len(streams), smallReadBytes),
		}
		switch {
		case p.newest && after == 0:
			q.Reverse, q.Limit = true, 1
		case after == message.LastID || after == math.MaxInt64:
			all[i].Complete = true
			if after == message.LastID && at[i] != nil {
				keys, resolved = append(keys, p.key), append(resolved, i)
			}
			continue
		default:
			q.From = after + 1
		}
		queries, ranged = append(queries, q), append(ranged, i)
	}
	excerpts, err := l.batches.RangeBatch(ctx, queries)
	if err != nil {
		return nil, err
	}
	for n, i := range ranged {
		e := excerpts[n]
		if queries[n].Reverse && len(e.Messages) > 0 {
			// The query asks only for the newest message, so one message is a complete result.
			e.Complete = true
		} else if queries[n].Reverse && e.Complete && at[i] != nil {
			keys, resolved = append(keys, streams[i].key), append(resolved, i)
		}
		all[i] = prefetched(e)
	}
	infos, err := l.store.Infos(ctx, keys)
	for n := range infos {
		*at[resolved[n]] = infos[n].Last
	}
	return all, err
}
