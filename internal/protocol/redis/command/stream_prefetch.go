package command

import (
	"context"
	"math"

	"gopush/internal/message"
)

// maxKeysPerBatch is the most keys of one command that are read from a shared store at the same
// time.
const maxKeysPerBatch = 512

// prefetched is the result of reading a stream of an XREAD in a batch.
type prefetched message.Excerpt

// within returns the messages that Keys.Range would return for these limits, and reports whether
// the excerpt is enough to know them.
func (p *prefetched) within(count, maxBytes int) ([]message.Message, bool) {
	messages := p.Messages[:min(len(p.Messages), count)]
	return messages, (p.Complete || len(messages) == count) && payloadSize(messages) <= maxBytes
}

// prefetch reads streams in one batch, which holds at most maxBytes. It resolves the positions in
// at that are message.LastID. at has an element for each stream, as streamRead.read takes it.
func (l *streamRead) prefetch(ctx context.Context, streams []streamPosition, at []*int64, maxBytes int) ([]prefetched, error) {
	var (
		all              = make([]prefetched, len(streams))
		queries          []message.RangeQuery
		keys             []string
		ranged, resolved []int // indexes of the streams that queries and keys belong to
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
