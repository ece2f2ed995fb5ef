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

// minHintedSize is the average size in bytes from which the messages of a key count as large.
const minHintedSize = 1 << 10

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
	if r.maxBytes > 0 && hint > 0 {
		r.pageSize = min(r.pageSize, r.maxBytes/hint+1)
	}

	for r.from <= r.to && !r.done {
		if err := r.readNextPage(ctx); err != nil {
			return nil, fmt.Errorf("read %q: %w", r.key, err)
		}
	}
	r.updateHint(hint)
	return r.found, nil
}

// updateHint replaces the key's old size hint with the average size of the messages just read. A
// key whose messages are small gets no hint, so that it does not displace the hint of another key.
func (r *rangeReader) updateHint(old int) {
	if len(r.found) == 0 {
		return
	}
	if size := r.bytes / len(r.found); size >= minHintedSize {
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
}

// readNextPage adds the unexpired messages of the next page to r.found, and chooses the size of the
// following page.
func (r *rangeReader) readNextPage(ctx context.Context) error {
	entries, err := r.fetchPage(ctx)
	if err != nil {
		return err
	}
	r.done = len(entries) < r.pageSize
	for i := range entries {
		m, err := parseEntry(r.key, &entries[i])
		if err != nil {
			return err
		}
		if r.reverse {
			r.to = m.ID - 1
		} else {
			r.from = m.ID + 1
		}
		if m.Expires.After(r.now) && !r.add(&m) {
			r.done = true
			break
		}
	}
	r.pageSize = min(2*r.pageSize, maxPageSize)
	if r.limit > 0 && r.bytes > 0 {
		r.pageSize = min(r.limit-len(r.found), maxPageSize)
	}
	if r.maxBytes > 0 && r.bytes > 0 {
		r.pageSize = max(1, min(r.pageSize, (r.maxBytes-r.bytes)*len(r.found)/r.bytes+1))
	}
	return nil
}

// add adds m to r.found if it fits within the limits, and reports whether it did.
func (r *rangeReader) add(m *message.Message) bool {
	if r.limit > 0 && len(r.found) == r.limit || r.maxBytes > 0 && r.bytes+m.Size() > r.maxBytes && len(r.found) > 0 {
		return false
	}
	r.bytes += m.Size()
	r.found = append(r.found, *m)
	if r.limit > 0 && len(r.found) == r.limit {
		r.done = true
	}
	return true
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
