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

// within returns the messages that Keys.Range would return for the limits count and maxBytes. The
// boolean result is false if p holds too few messages to tell, or if they exceed maxBytes.
func (p *prefetched) within(count, maxBytes int) ([]message.Message, bool) {
	messages := p.Messages[:min(len(p.Messages), count)]
	return messages, (p.Complete || len(messages) == count) && payloadSize(messages) <= maxBytes
}

// prefetch reads the given streams in one batch of at most maxBytes bytes. The parameter at has one
// element per stream, which is nil or points to the ID after which to read. Where that ID is
// message.LastID, prefetch replaces it with the key's last ID, as streamRead.read does.
func (l *streamRead) prefetch(ctx context.Context, streams []streamPosition, at []*int64, maxBytes int) ([]prefetched, error) {
	var (
		all     = make([]prefetched, len(streams))
		queries []message.RangeQuery
		keys    []string
		// queries[n] belongs to streams[ranged[n]], and keys[n] belongs to streams[resolved[n]].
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
			if all[i].Complete = true; after == message.LastID && at[i] != nil {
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
			e.Complete = true // Only the newest message is wanted.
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
