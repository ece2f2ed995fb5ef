package deletions

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/message"
)

const (
	// pause is the time between two batches. A backend that deletes every message that it has
	// handled therefore causes only ten notices per key and second.
	pause = 100 * time.Millisecond
	// maxIDs limits the IDs in a notice. If more messages were deleted, the notice lists none.
	maxIDs = 100
	// maxKeys limits the keys in a queue. The deletions in further keys are dropped, and all
	// clients load their messages again instead.
	maxKeys = 16_384
)

// queue holds the deletions that wait to be sent, and combines those of the same key.
type queue struct {
	addPending func(int)     // counts each batch as pending until it has been sent
	isFilled   chan struct{} // capacity 1; signaled when byKey gets its first entry

	mu    sync.Mutex
	byKey map[string][]int64 // the value is message.Deletion.IDs; nil if the queue is empty
}

func newQueue(addPending func(int)) *queue {
	return &queue{addPending: addPending, isFilled: make(chan struct{}, 1)}
}

// add queues a deletion, and reports whether there was room for it.
func (q *queue) add(key string, ids []int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byKey == nil {
		q.byKey = map[string][]int64{}
		q.addPending(1)
		q.isFilled <- struct{}{} // This cannot block: run receives the signal before it calls take.
	}
	queued, isQueued := q.byKey[key]
	if !isQueued && len(q.byKey) == maxKeys {
		return false
	}
	key = strings.Clone(key) // The key may be part of a large request.
	if len(ids) == 0 || isQueued && queued == nil || len(queued)+len(ids) > maxIDs {
		q.byKey[key] = nil
	} else {
		q.byKey[key] = append(queued, ids...)
	}
	return true
}

// take empties the queue. In each deletion, the IDs are sorted and unique.
func (q *queue) take() (batch []message.Deletion) {
	q.mu.Lock()
	taken := q.byKey
	q.byKey = nil
	q.mu.Unlock()
	for key, ids := range taken {
		slices.Sort(ids)
		batch = append(batch, message.Deletion{Key: key, IDs: slices.Compact(ids)})
	}
	return batch
}

// run passes the queued deletions to send, in batches, until ctx ends.
func (q *queue) run(ctx context.Context, send func(context.Context, []message.Deletion)) {
	for {
		select {
		case <-q.isFilled:
			send(ctx, q.take())
			q.addPending(-1)
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}
