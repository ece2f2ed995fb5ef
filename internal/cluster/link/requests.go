package link

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

// A request is a command with an ID, whose sender waits for the answer with the same ID.

// pendingRequest is a request that waits for its answer.
type pendingRequest struct {
	values []string
	err    error
	done   chan struct{} // closed when the request is answered or has failed
}

func (r *pendingRequest) finish(err error) {
	r.err = err
	close(r.done)
}

// request sends a request to the peer and waits for the answer.
func (l *Link) request(ctx context.Context, name string, words ...string) ([]string, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	d := l.current.Load()
	if d == nil {
		return nil, l.unreachableError(l.Err())
	}
	id, r, err := d.startRequest(name, words)
	if err != nil {
		return nil, err
	}
	select {
	case <-r.done:
		return r.values, r.err
	case <-ctx.Done():
		d.queue.mu.Lock()
		delete(d.requests, id)
		d.queue.mu.Unlock()
		return nil, fmt.Errorf("node %s has not answered: %w", l.name, ctx.Err())
	}
}

func (d *dialledConn) startRequest(name string, words []string) (id string, r *pendingRequest, err error) {
	if !d.lockQueue() {
		return "", nil, d.link.unreachableError(errQueueFull)
	}
	defer d.queue.unlockAndWake()
	if d.closed != nil {
		return "", nil, d.link.unreachableError(d.closed)
	}
	d.lastRequestID++
	id = strconv.FormatUint(d.lastRequestID, 10)
	r = &pendingRequest{done: make(chan struct{})}
	d.requests[id] = r
	d.queue.addWords(commandFrame, append([]string{name, id}, words...)...)
	return id, r, nil
}

// handleAnswer handles an answer frame with the arguments ID MORE VALUE…, and reports whether it
// was well-formed.
func (d *dialledConn) handleAnswer(args [][]byte) bool {
	if len(args) < 2 {
		return false
	}
	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	r := d.requests[string(args[0])]
	if r == nil {
		return true // the caller has stopped waiting
	}
	for _, value := range args[2:] {
		r.values = append(r.values, string(value))
	}
	if isLast := string(args[1]) == "0"; isLast {
		delete(d.requests, string(args[0]))
		r.finish(nil)
	}
	return true
}

// handleFailure handles a "failed" frame with the arguments ID ERROR, and reports whether it was
// well-formed.
func (d *dialledConn) handleFailure(args [][]byte) bool {
	if len(args) != 2 {
		return false
	}
	id, err := string(args[0]), decodeError(string(args[1]))
	if err == nil {
		return false
	}

	d.queue.mu.Lock()
	defer d.queue.mu.Unlock()
	if r := d.requests[id]; r != nil {
		delete(d.requests, id)
		r.finish(err)
	}
	return true
}

// requestNumbers sends a request whose answer must consist of n numbers.
func (l *Link) requestNumbers(ctx context.Context, n int, name string, words ...string) ([]int, error) {
	values, err := l.request(ctx, name, words...)
	if err != nil {
		return nil, err
	}
	out := make([]int, len(values))
	for i, v := range values {
		if out[i], err = strconv.Atoi(v); err != nil {
			return nil, fmt.Errorf("decode the reply of node %s to %s: %w", l.name, name, err)
		}
	}
	if len(out) != n {
		return nil, fmt.Errorf("node %s answers %s with %d numbers instead of %d", l.name, name, len(out), n)
	}
	return out, nil
}

// Kick closes the peer's own connections that subscribe to key, and returns their number. See
// channel.Hub.Kick.
func (l *Link) Kick(ctx context.Context, key string, tags ...uint64) (int, error) {
	sum := 0
	for _, words := range splitTags(key, tags) {
		n, err := l.requestNumbers(ctx, 1, "KICK", words...)
		if err != nil {
			return sum, err
		}
		sum += n[0]
	}
	return sum, nil
}

// Subscribers returns how many of the peer's own connections subscribe to each of keys.
func (l *Link) Subscribers(ctx context.Context, keys []string) (counts []int, err error) {
	for batch := range slices.Chunk(keys, maxBatch) {
		n, err := l.requestNumbers(ctx, len(batch), "SUBSCRIBERS", batch...)
		if err != nil {
			return nil, err
		}
		counts = append(counts, n...)
	}
	return counts, nil
}

// Subscribed returns up to limit keys that match pattern and that the peer's own connections
// subscribe to, in no particular order. A limit of 0 means no limit.
func (l *Link) Subscribed(ctx context.Context, pattern string, limit int) ([]string, error) {
	return l.request(ctx, "SUBSCRIBED", pattern, strconv.Itoa(limit))
}

// Stats returns the peer's statistics.
func (l *Link) Stats(ctx context.Context) (s NodeStats, err error) {
	values, err := l.request(ctx, "STATS")
	if err != nil {
		return NodeStats{}, err
	}
	if len(values) == 1 {
		err = json.Unmarshal([]byte(values[0]), &s)
	}
	return s, err
}

// Inquire sends an operator's query to the peer and returns the answer. This package does not
// interpret the topic, the query or the answer.
func (l *Link) Inquire(ctx context.Context, topic, query string) ([]string, error) {
	return l.request(ctx, "INQUIRE", topic, query)
}
