package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// These constants limit a Combiner. Requests that exceed the limits wait for a later store call.
const (
	defaultMaxCalls  = 8   // default maximum number of store calls in progress
	maxBatchRequests = 256 // maximum number of requests in one store call
)

// A Combiner combines concurrent requests, so that one call to the store answers many of them. On
// an idle node, a request is sent at once. Under load, the waiting requests are sent together, so
// throughput does not depend on the round-trip time to the store.
type Combiner[Q, A any] struct {
	// Call is the store's batch operation. It returns one result for each query, in order.
	Call func(context.Context, []Q) []Result[A]
	// Timeout limits the requests whose context has no deadline.
	Timeout time.Duration
	// MaxCalls limits the calls in progress. 0 means 8.
	MaxCalls int

	mu      sync.Mutex
	waiting []*request[Q, A] // requests not yet sent, at most one per caller of Do; guarded by mu
	running int              // number of goroutines in run; guarded by mu
}

// A request is one query that waits for its result.
type request[Q, A any] struct {
	ctx    context.Context
	query  Q
	result chan Result[A] // buffered, so that sending never blocks
}

// Do sends the query to the store as part of a batch, and returns the answer. If ctx ends first,
// the error is ErrUnavailable, and the store may still execute the query.
func (c *Combiner[Q, A]) Do(ctx context.Context, query Q) (answer A, err error) {
	r := &request[Q, A]{ctx, query, make(chan Result[A], 1)}
	c.mu.Lock()
	c.waiting = append(c.waiting, r)
	if len(c.waiting)%maxBatchRequests == 1 && c.running < cmp.Or(c.MaxCalls, defaultMaxCalls) {
		// the new request is the first of a batch, so start a goroutine to send that batch
		c.running++
		go c.run()
	}
	c.mu.Unlock()
	select {
	case result := <-r.result:
		return result.Value, result.Err
	case <-ctx.Done():
		return answer, fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err())
	}
}

// run sends batches until no request is waiting.
func (c *Combiner[Q, A]) run() {
	for requests := c.take(); requests != nil; requests = c.take() {
		c.send(requests)
	}
}

// take returns the next batch of requests. If it returns nil, the calling goroutine is no longer
// counted in c.running and must exit.
func (c *Combiner[Q, A]) take() []*request[Q, A] {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = slices.DeleteFunc(c.waiting, func(r *request[Q, A]) bool { return r.ctx.Err() != nil })
	n := min(len(c.waiting), maxBatchRequests)
	if n == 0 {
		c.waiting = nil
		c.running--
		return nil
	}
	requests := c.waiting[:n:n]
	c.waiting = c.waiting[n:]
	return requests
}

// send passes the requests to the store in one call, and delivers each result. The call may last
// until the latest deadline of the requests.
func (c *Combiner[Q, A]) send(requests []*request[Q, A]) {
	queries := make([]Q, len(requests))
	var latest time.Time
	for i, r := range requests {
		queries[i] = r.query
		deadline, ok := r.ctx.Deadline()
		if !ok {
			deadline = time.Now().Add(c.Timeout)
		}
		if deadline.After(latest) {
			latest = deadline
		}
	}
	ctx, cancel := context.WithDeadline(context.Background(), latest)
	defer cancel()
	for i, result := range c.Call(ctx, queries) {
		requests[i].result <- result
	}
}
