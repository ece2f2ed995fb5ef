package redis

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/message"
)

// Numbers of entries to request in one XRANGE: initially, and at most.
const (
	firstPageSize = 32
	// firstPageSizeWithByteLimit caps the first page of a read that has a byte limit, because the
	// size of the messages is not known yet, unless an earlier read has left a hint.
	firstPageSizeWithByteLimit = 64
	maxPageSize                = 512
)

const (
	// minHintedSize is the average size in bytes from which the messages of a key count as large.
	minHintedSize = 1 << 10
	// hintWeight is the number of messages that a hint counts as in the average size. It keeps one
	// small message among large ones from making the next page long.
	hintWeight = 8
)

// Range implements store.Store. It reads in pages, and adapts their length to the size of the
// messages read so far, so that little is transferred beyond maxBytes. The read is not atomic: a
// message that is removed meanwhile may be missing from the middle of the result.
func (s *messageStore) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	r := rangeReader{s: s, key: key, from: max(from, 0), to: to, reverse: reverse, limit: limit, maxBytes: maxBytes}
	return r.readAll(ctx)
}

// RangeDurable implements store.DurableReader. It returns only messages that Config.WaitReplicas
// replicas have.
func (s *messageStore) RangeDurable(ctx context.Context, key string, from int64, maxBytes int) ([]message.Message, error) {
	r := rangeReader{
		s:             s,
		key:           key,
		from:          max(from, 0),
		to:            math.MaxInt64,
		maxBytes:      maxBytes,
		needsReplicas: s.redis.waitsForReplicas(),
	}
	return r.readAll(ctx)
}

// readAll reads pages until the range ends or a limit is reached.
func (r *rangeReader) readAll(ctx context.Context) ([]message.Message, error) {
	r.now, r.pageSize = r.s.now(), firstPageSize
	if r.limit > 0 {
		r.pageSize = min(r.limit, maxPageSize)
	}
	if r.maxBytes > 0 {
		r.pageSize = min(r.pageSize, firstPageSizeWithByteLimit)
	}
	hint := r.s.sizes.get(r.key)
	if hint > 0 {
		r.seen, r.seenBytes = hintWeight, hintWeight*hint
		r.fitPageToByteLimit()
	}

	for r.from <= r.to && !r.done {
		if err := r.readNextPage(ctx); err != nil {
			return nil, fmt.Errorf("read %q: %w", r.key, err)
		}
	}
	r.updateHint(hint)
	return r.found, nil
}

// updateHint replaces the key's old size hint with the new average. A key whose messages are small
// gets no hint, so that it does not displace the hint of another key.
func (r *rangeReader) updateHint(old int) {
	if size := r.averageSize(); size >= minHintedSize {
		r.s.sizes.set(r.key, size)
	} else if old > 0 {
		r.s.sizes.set(r.key, 0)
	}
}

// rangeReader is the state of one call of Range.
type rangeReader struct {
	s               *messageStore
	key             string
	from, to        int64
	reverse         bool
	limit, maxBytes int
	needsReplicas   bool
	now             time.Time

	pageSize int // number of entries to request next
	found    []message.Message
	bytes    int // total size of the messages in r.found
	done     bool

	// seen and seenBytes are the number and the total size of the fetched messages, including those
	// that were discarded and those that the key's hint stands for.
	seen, seenBytes int
}

// averageSize estimates the size of the key's messages in bytes. The result is at least 1.
func (r *rangeReader) averageSize() int {
	return max(1, r.seenBytes/max(1, r.seen))
}

// fitPageToByteLimit shortens the next page to the messages that probably fit within r.maxBytes,
// and one more, which shows that the limit is reached.
func (r *rangeReader) fitPageToByteLimit() {
	if r.maxBytes > 0 {
		r.pageSize = min(r.pageSize-1, (r.maxBytes-r.bytes)/r.averageSize()) + 1
	}
}

// readNextPage adds the unexpired messages of the next page to r.found, and chooses the size of the
// following page.
func (r *rangeReader) readNextPage(ctx context.Context) error {
	entries, err := r.fetchPage(ctx)
	if err != nil {
		return err
	}
	for i := range entries {
		m, err := parseEntry(r.key, &entries[i])
		if err != nil {
			return err
		}
		r.seen++
		r.seenBytes += m.Size()
		if r.reverse {
			r.to = m.ID - 1
		} else {
			r.from = m.ID + 1
		}
		if !r.done && m.Expires.After(r.now) {
			r.add(&m)
		}
	}
	if r.done || len(entries) < r.pageSize {
		r.done = true
		return nil
	}

	r.pageSize = min(2*r.pageSize, maxPageSize)
	if r.bytes > 0 {
		if r.limit > 0 {
			r.pageSize = min(r.limit-len(r.found), maxPageSize)
		}
		r.fitPageToByteLimit()
	}
	return nil
}

// add adds m to r.found if it is the first message or fits within r.maxBytes. It ends the read if a
// limit is reached.
func (r *rangeReader) add(m *message.Message) {
	isTooLarge := r.maxBytes > 0 && r.bytes+m.Size() > r.maxBytes
	if !isTooLarge || len(r.found) == 0 {
		r.bytes += m.Size()
		r.found = append(r.found, *m)
	}
	r.done = isTooLarge || len(r.found) == r.limit
}

// fetchPage returns at most r.pageSize entries of the stream.
func (r *rangeReader) fetchPage(ctx context.Context) ([]rueidis.RedisMessage, error) {
	stream := r.s.keyspace.name(streamKind, r.key)
	reply, err := rueidis.RedisMessage{}, error(nil)
	if r.needsReplicas {
		reply, err = r.s.redis.readDurable(ctx, stream, r.command(r.s.redis.B(), stream))
	} else {
		reply, err = r.s.redis.read(ctx, stream, r.command)
	}
	if err != nil {
		return nil, err
	}
	return reply.ToArray()
}

func (r *rangeReader) command(b rueidis.Builder, stream string) rueidis.Completed {
	if r.reverse {
		return b.Xrevrange().Key(stream).End(formatStreamID(r.to)).Start(formatStreamID(r.from)).Count(int64(r.pageSize)).Build()
	}
	return b.Xrange().Key(stream).Start(formatStreamID(r.from)).End(formatStreamID(r.to)).Count(int64(r.pageSize)).Build()
}
