package keeper

import (
	"cmp"
	"context"
	"hash/fnv"
	"math"
	"slices"

	"gopush/internal/message"
)

// index describes the stored events. Its memory is about 3 % of the size of all events, plus 24
// bytes for each event that has the text of a message.
type index struct {
	last   int64   // the ID up to which the key has been read
	bytes  int64   // the sum of the chunks
	chunks []chunk // in ID order
	texts  []text  // in ID order
}

// chunk describes consecutive events. It still counts the events that were deleted one by one.
type chunk struct {
	last, bytes int64
	users       userFilter
}

const (
	// A chunk is complete when it has reached chunkBytes.
	chunkBytes = 16 << 10
	// eventOverhead estimates the bytes that a store needs for an event besides its JSON.
	eventOverhead = 64
)

// text says which event has the text of a message.
type text struct {
	event, message int64
	key            uint64 // the hash of the message's key
}

func hashKey(key string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(key))
	return h.Sum64()
}

// readNewEvents brings the index up to date.
func (r *round) readNewEvents(ctx context.Context) error {
	r.index.dropBelow(cmp.Or(r.info.First, math.MaxInt64))
	err := r.eachPage(ctx, r.index.last, r.info.Last, func(_ context.Context, page []message.Message) error {
		for i := range page {
			r.index.add(&page[i])
		}
		return nil
	})
	if err == nil {
		r.index.last = max(r.index.last, r.info.Last)
	}
	return err
}

func (x *index) add(m *message.Message) {
	if len(x.chunks) == 0 || x.chunks[len(x.chunks)-1].bytes >= chunkBytes {
		x.chunks = append(x.chunks, chunk{})
	}
	c, size := &x.chunks[len(x.chunks)-1], int64(len(m.Payload)+eventOverhead)
	c.last, c.bytes, x.last, x.bytes = m.ID, c.bytes+size, m.ID, x.bytes+size
	e := parseEvent(m)
	c.users.add(e)
	if e.hasText() {
		x.texts = append(x.texts, text{m.ID, e.textID(), hashKey(e.text("key"))})
	}
}

// dropBelow forgets the events whose IDs are below the given one.
func (x *index) dropBelow(id int64) {
	for len(x.chunks) > 0 && x.chunks[0].last < id {
		x.bytes, x.chunks = x.bytes-x.chunks[0].bytes, x.chunks[1:]
	}
	n, _ := slices.BinarySearchFunc(x.texts, id, func(t text, id int64) int { return cmp.Compare(t.event, id) })
	x.texts = x.texts[n:]
}

// firstWithin returns the ID below which all events must be removed, so that the rest have at most
// maxBytes. The newest chunk always stays, so that no event is removed as soon as it is stored.
func (x *index) firstWithin(maxBytes int64) (id int64) {
	for i, bytes := 0, x.bytes; bytes > maxBytes && i < len(x.chunks)-1; i++ {
		id, bytes = x.chunks[i].last+1, bytes-x.chunks[i].bytes
	}
	return id
}
