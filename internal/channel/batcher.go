package channel

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"gopush/internal/store"
)

// These constants limit a batcher. Requests that exceed the limits wait for a later store call.
const (
	maxBatchCalls    = 8   // maximum number of store calls in progress
	maxBatchRequests = 256 // maximum number of requests in one store call
)

// A batcher combines concurrent requests, so that one call to the store answers many of them. On an
// idle node, a request is sent at once. Under load, the waiting requests are sent together, so
// throughput does not depend on the round-trip time to the store.
type batcher[Q, A any] struct {
	// the store's batch operation; returns one result per query, in order
	call    func(context.Context, []Q) []store.Result[A]
	timeout time.Duration // timeout for requests whose context has no deadline

	mu      sync.Mutex
	waiting []*request[Q, A] // requests not yet sent, at most one per caller of do; guarded by mu
	running int              // number of goroutines in batcher.run; guarded by mu
}

// A request is one query that waits for its result.
type request[Q, A any] struct {
	ctx    context.Context
	query  Q
	result chan store.Result[A] // buffered, so that sending never blocks
}

// do sends the query to the store as part of a batch, and returns the answer. If ctx ends first,
// the error is ErrUnavailable, and the store may still execute the query.
func (b *batcher[Q, A]) do(ctx context.Context, query Q) (answer A, err error) {
	r := &request[Q, A]{ctx, query, make(chan store.Result[A], 1)}
	b.mu.Lock()
	b.waiting = append(b.waiting, r)
	if len(b.waiting)%maxBatchRequests == 1 && b.running < maxBatchCalls {
		// the new request is the first of a batch, so start a goroutine to send that batch
		b.running++
		go b.run()
	}
	b.mu.Unlock()
	select {
	case result := <-r.result:
		return result.Value, result.Err
	case <-ctx.Done():
		return answer, fmt.Errorf("%w: %w", store.ErrUnavailable, ctx.Err())
	}
}

// run sends batches until no request is waiting.
func (b *batcher[Q, A]) run() {
	for requests := b.take(); requests != nil; requests = b.take() {
		b.send(requests)
	}
}

// take returns the next batch of requests. If it returns nil, the calling goroutine is no longer
// counted in b.running and must exit.
func (b *batcher[Q, A]) take() []*request[Q, A] {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = slices.DeleteFunc(b.waiting, func(r *request[Q, A]) bool { return r.ctx.Err() != nil })
	n := min(len(b.waiting), maxBatchRequests)
	if n == 0 {
		b.waiting = nil
		b.running--
		return nil
	}
	requests := b.waiting[:n:n]
	b.waiting = b.waiting[n:]
	return requests
}

// send passes the requests to the store in one call, and delivers each result. The call may last
// until the latest deadline of the requests.
func (b *batcher[Q, A]) send(requests []*request[Q, A]) {
	queries := make([]Q, len(requests))
	var latest time.Time
	for i, r := range requests {
		queries[i] = r.query
		deadline, ok := r.ctx.Deadline()
		if !ok {
			deadline = time.Now().Add(b.timeout)
		}
		if deadline.After(latest) {
			latest = deadline
		}
	}
	ctx, cancel := context.WithDeadline(context.Background(), latest)
	defer cancel()
	for i, result := range b.call(ctx, queries) {
		requests[i].result <- result
	}
}
