package client

// Concurrent calls of Push share requests to the batch route, by five rules:
//
//  1. A lone call leaves immediately. The others gather in a group, which leaves when a request
//     ends, when it is full, or after maxGathering. See queue.
//  2. Only the first attempt shares. Each caller keeps its own result, retries, deadline,
//     cancellation and idempotency key. See Publisher.Push and queue.repeatIfLate.
//  3. A refused or skipped message is sent again alone, so that it gets the error of a lone push,
//     and fails no neighbor. Some pushes never share, and those that cannot be retried share only
//     with each other. See sharedOutcome, mayShare and sharer.
//  4. A shared request carries no caller's context. So with the user's own HTTP client, which may
//     read the context, nothing shares by default. See queue.join and NewPublisher.
//  5. A batch, or a push that goes alone, first sends the gathered groups. See sharer.flush.

import (
	"context"
	"errors"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"gopush/internal/message"
)

const (
	// While this many requests are in progress, further calls gather.
	maxActive    = 2
	maxGathering = 2 * time.Millisecond
	// A node would treat a larger group as bulk work, whose notifications wait for all others.
	maxGroup = message.BulkPushes - 1
	// A larger payload gains little from sharing. A full group also stays below 1 MiB, which is
	// nginx's default limit for a request body.
	maxSharedPayload = 8 << 10
	// A node responds to a group when its last push has ended, which with default settings takes up
	// to 9 seconds. A call with less time could fail because of a neighbor, so it shares only if
	// queue.repeatIfLate can help it.
	maxGroupDuration = 9500 * time.Millisecond
	// With less time, a call would be repeated whenever the node is a little slow.
	minSharedTimeout = 900 * time.Millisecond
	// A request that takes longer than this may be waiting for a failed node; see queue.isStuck.
	stuckAfter = 250 * time.Millisecond
)

// errSendAlone means that a shared push was certainly not applied, and needs a request of its own.
var errSendAlone error = &Error{Code: CodeSkipped}

var errNotRepeated = errors.New("the push was not repeated")

// A sharer has the queues of a Publisher. If it is nil, every push goes alone.
type sharer struct {
	retryable, once queue
}

// A sendFunc sends a push once, in a request of its own.
type sendFunc func(context.Context) (Receipt, error)

// push makes the first attempt of a push, either in a shared request or by calling the function
// "alone".
func (s *sharer) push(ctx context.Context, to destination, push *Push, alone sendFunc) (receipt Receipt, err error) {
	if s == nil {
		return alone(ctx)
	}
	q := &s.once
	if push.isRetryable() {
		q = &s.retryable
	}

	if mayShare(push) && q.hasTimeToShare(ctx, push) {
		receipt, err = q.push(ctx, to, push, alone)
	} else {
		s.flush()
		receipt, err = alone(ctx)
	}
	if receipt.ID != "" && !receipt.Stored {
		q.hasUnstored.Store(true)
	}
	return receipt, err
}

// flush sends the gathered groups.
func (s *sharer) flush() {
	if s != nil {
		s.retryable.flush()
		s.once.flush()
	}
}

// mayShare reports whether push has the same outcome in a shared request as in its own.
func mayShare(push *Push) bool {
	// Without the permission admin, an edit fails the whole request. A scheduled push would delay
	// the response to its neighbors.
	if push.Edit != "" || !push.At.IsZero() || push.Delay != 0 {
		return false
	}
	// Only the route for a single push refuses a key that seems cut off, or warns about the payload
	// "[object Object]".
	if strings.HasSuffix(push.Key, ":") || string(push.Payload) == "[object Object]" {
		return false
	}
	// A header loses the quotation marks and spaces around its value.
	if strings.Trim(push.IdempotencyKey, `" `) != push.IdempotencyKey {
		return false
	}
	// JSON would replace invalid UTF-8, which the node otherwise refuses.
	isText := utf8.ValidString(push.IdempotencyKey) && utf8.ValidString(push.Replace)
	for name, value := range push.Tags {
		isText = isText && utf8.ValidString(name) && utf8.ValidString(value)
	}
	return isText && len(push.Payload) <= maxSharedPayload
}

// A destination is one of the addresses of a Publisher.
type destination struct {
	publisher *Publisher
	base      *url.URL
}

// A queue gathers pushes while requests are in progress.
type queue struct {
	hasUnstored atomic.Bool // a node has acknowledged a push without storing it

	mu           sync.Mutex
	next         *group        // the calls that have not left yet, or nil
	active       []time.Time   // the start time of each request in progress, oldest first
	lastDuration time.Duration // of the request that has ended last
}

// A group is a list of calls that share a request.
type group struct {
	to      destination
	calls   []*sharedCall // guarded by queue.mu until the group leaves, and then constant
	waiting int           // the callers that have not given up; guarded by queue.mu
	timer   *time.Timer
	ctx     context.Context // ends after done is closed, or when all callers have given up
	cancel  context.CancelCauseFunc
	done    chan struct{} // closed when each call has its outcome
}

type sharedCall struct {
	item    []byte // the push as JSON
	receipt Receipt
	err     error
}

func (q *queue) push(ctx context.Context, to destination, push *Push, alone sendFunc) (Receipt, error) {
	if started, ok := q.startAlone(); ok {
		defer q.finish(started)
		return alone(ctx)
	}

	item, err := push.encode()
	if err != nil {
		return Receipt{}, errSendAlone
	}
	call := &sharedCall{item: item}
	g := q.join(to, call)
	receipt, err := q.repeatIfLate(ctx, g, push, alone)
	if err == nil {
		q.giveUp(g, call, nil)
		return receipt, nil
	}

	select {
	case <-g.done:
		return call.receipt, withUnknownOutcome(call.err, err != errNotRepeated && mayBeStored(err))
	case <-ctx.Done():
		q.giveUp(g, call, ctx.Err())
		return Receipt{}, &url.Error{Op: "Post", URL: redact(to.base.String()), Err: context.Cause(ctx)}
	}
}

// repeatIfLate keeps a stuck neighbor from making a call miss its deadline. If g has no response
// after half of the call's remaining time, repeatIfLate also sends the push alone, and returns the
// result. That request is cancelled when the request of g ends. If repeatIfLate does not send the
// push, it returns errNotRepeated.
func (q *queue) repeatIfLate(ctx context.Context, g *group, push *Push, alone sendFunc) (Receipt, error) {
	left := timeLeft(ctx)
	if left >= maxGroupDuration {
		return Receipt{}, errNotRepeated
	}
	select {
	case <-g.done:
	case <-ctx.Done():
	case <-time.After(left / 2):
		if q.mayRepeat(push) {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(g.ctx, cancel)()
			return alone(ctx)
		}
	}
	return Receipt{}, errNotRepeated
}

// hasTimeToShare reports whether the deadline of ctx is so far away that no other push in a shared
// request can make push miss it.
func (q *queue) hasTimeToShare(ctx context.Context, push *Push) bool {
	needed := maxGroupDuration
	if q.mayRepeat(push) {
		needed = minSharedTimeout
	}
	return timeLeft(ctx) >= needed && ctx.Err() == nil
}

// mayRepeat reports whether a node would recognize push as a duplicate, which it does for stored
// messages. Only receipts show that a namespace stores nothing. So the result is wrong for such a
// namespace until its first receipt, and a late push can then be delivered twice, as by any retry.
func (q *queue) mayRepeat(push *Push) bool {
	return push.isRetryable() && (push.Expire > 0 || !q.hasUnstored.Load())
}

// timeLeft returns the time until the deadline of ctx.
func timeLeft(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return math.MaxInt64
}

// startAlone reports whether a call may be sent immediately instead of joining a group. If so, it
// records the start of the call's request, and returns that time.
func (q *queue) startAlone() (started time.Time, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.active) >= maxActive && !q.isStuck() {
		return time.Time{}, false
	}
	q.dispatch(q.next)
	return q.start(), true
}

// isStuck reports whether the oldest request seems to wait for a failed node. Each group would then
// be likely to have a key of that node, and to wait with it. If all requests are slow, the cause is
// the load, which lone requests would increase. The caller must hold q.mu.
func (q *queue) isStuck() bool {
	return time.Since(q.active[0]) > stuckAfter+2*q.lastDuration
}

// start records the start of a request, and returns its time. The caller must hold q.mu.
func (q *queue) start() time.Time {
	now := time.Now()
	q.active = append(q.active, now)
	return now
}

// finish records the end of a request.
func (q *queue) finish(started time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.active, started)
	q.active = slices.Delete(q.active, i, i+1)
	q.lastDuration = time.Since(started)
	if len(q.active) < maxActive {
		q.dispatch(q.next)
	}
}

// join adds call to the next group, and returns that group.
func (q *queue) join(to destination, call *sharedCall) *group {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next != nil && q.next.to != to {
		q.dispatch(q.next)
	}
	if q.next == nil {
		q.next = &group{to: to, timer: time.AfterFunc(maxGathering, q.flush), done: make(chan struct{})}
		q.next.ctx, q.next.cancel = context.WithCancelCause(context.Background())
	}

	g := q.next
	g.calls = append(g.calls, call)
	g.waiting++
	if len(g.calls) == maxGroup || len(q.active) < maxActive {
		q.dispatch(g)
	}
	return g
}

// giveUp withdraws a call that has not left yet, and ends a request for which nobody waits.
func (q *queue) giveUp(g *group, call *sharedCall, cause error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if g == q.next {
		g.calls = slices.DeleteFunc(g.calls, func(c *sharedCall) bool { return c == call })
	}
	g.waiting--
	if g.waiting == 0 {
		g.cancel(cause)
		q.dispatch(g)
	}
}

func (q *queue) flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.dispatch(q.next)
}

// dispatch starts the request of g, if g is still gathering. The caller must hold q.mu.
func (q *queue) dispatch(g *group) {
	if g == nil || g != q.next {
		return
	}
	q.next = nil
	g.timer.Stop()
	if len(g.calls) == 0 {
		return
	}

	started := q.start()
	go func() {
		defer g.cancel(nil)
		g.send()
		q.finish(started)
		close(g.done)
	}()
}

// send makes the request of g, and gives each call its outcome.
func (g *group) send() {
	items := make([][]byte, len(g.calls))
	for i, call := range g.calls {
		items[i] = call.item
	}
	results, err := g.to.publisher.postBatch(g.ctx, g.to.base, items)
	for i, call := range g.calls {
		switch {
		case err != nil:
			call.err = sharedOutcome(err)
		case results[i].Error != nil:
			call.err = sharedOutcome(results[i].Error)
		default:
			call.receipt = results[i].Receipt
		}
	}
}

// sharedOutcome converts the error of a shared request, or of one of its messages, to the error
// that a lone push would have, or to errSendAlone.
func sharedOutcome(err error) error {
	failure, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	if !failure.isTemporary() {
		return errSendAlone // The cause may be a neighbor, or the size of the request.
	}

	own := *failure
	switch {
	case own.Status != 0:
	case own.Code == CodeUnavailable:
		own.Status, own.RetryAfter = http.StatusServiceUnavailable, time.Second
	case own.Code == CodeUnknown:
		own.Status, own.RetryAfter = http.StatusGatewayTimeout, time.Second
	default:
		own.Status = http.StatusInternalServerError
	}
	return &own
}
