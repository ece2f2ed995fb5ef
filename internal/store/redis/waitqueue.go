package redis

import (
	"context"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// WAIT blocks its connection and covers only the writes of that connection. Concurrent calls that
// need replicas therefore share a dedicated connection and one WAIT, as in a group commit:
//
//	callers ─> queue of their master ─> up to maxWaitConns senders ─> all commands, SET, WAIT

// waitRequest is a group of commands whose effects must reach the replicas.
type waitRequest struct {
	names    []string // the Redis keys of the commands; all in one slot of a Redis Cluster
	commands []rueidis.Completed

	ctx  context.Context // the caller's context; the request is not sent once it has ended
	done chan struct{}   // closed when the sender has set the fields below

	results                 []rueidis.RedisResult // one result for each command
	dummyResult, waitResult rueidis.RedisResult   // results of the dummy write and of WAIT
}

// waitTarget identifies the requests that can share a connection. It is zero without a Redis
// Cluster.
type waitTarget struct {
	master string // address of the slot's master; "" if it is not known
	slot   uint16 // only set if the master is not known
}

// waitQueue holds the requests for one target that have not been sent. Its length is bounded by the
// callers, which block until their requests are answered or time out.
type waitQueue struct {
	requests []*waitRequest
	senders  int
}

// waitQueues holds a queue for each target that has a running sender.
type waitQueues struct {
	mu       sync.Mutex
	byTarget map[waitTarget]*waitQueue
}

// add queues requests. It reports whether the caller must start another sender.
func (w *waitQueues) add(target waitTarget, requests []*waitRequest) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	q := w.byTarget[target]
	if q == nil {
		if w.byTarget == nil {
			w.byTarget = map[waitTarget]*waitQueue{}
		}
		q = new(waitQueue)
		w.byTarget[target] = q
	}
	// If the queue was not empty, a sender is already starting, or all senders are busy. In both
	// cases a sender will take the new requests too.
	wasEmpty := len(q.requests) == 0
	q.requests = append(q.requests, requests...)
	if !wasEmpty || q.senders == maxWaitConns {
		return false
	}
	q.senders++
	return true
}

// take removes and returns all queued requests. If there are none, the calling sender must end.
func (w *waitQueues) take(target waitTarget) (requests []*waitRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()
	q := w.byTarget[target]
	if requests, q.requests = q.requests, nil; len(requests) == 0 {
		if q.senders--; q.senders == 0 {
			delete(w.byTarget, target)
		}
	}
	return requests
}

// enqueue passes each request to the senders of its master. The caller must then wait for the done
// channel of each request.
func (s *Store) enqueue(ctx context.Context, requests []*waitRequest) {
	var nodes map[string]rueidis.Client
	if s.client.Mode() == rueidis.ClientModeCluster {
		nodes = s.client.Nodes()
	}
	byTarget := map[waitTarget][]*waitRequest{}
	for _, r := range requests {
		r.ctx, r.done = ctx, make(chan struct{})
		target := s.targetOf(r.names[0], nodes)
		byTarget[target] = append(byTarget[target], r)
	}
	for target, requests := range byTarget {
		if s.waitQueues.add(target, requests) && !s.startGoroutine(func() { s.sendQueued(target) }) {
			s.sendQueued(target) // The store is closed, so this fails the requests at once.
		}
	}
}

// targetOf returns the waitTarget for a Redis key. The parameter nodes holds the servers of a Redis
// Cluster, and is nil without a cluster.
func (s *Store) targetOf(name string, nodes map[string]rueidis.Client) waitTarget {
	if nodes == nil {
		return waitTarget{}
	}
	if s.slots.Load() != nil {
		if master := s.masterOf(name); nodes[master] != nil {
			return waitTarget{master: master}
		}
	}
	return waitTarget{slot: s.slotOf(name)}
}

// sendQueued sends batches of requests until the queue of target is empty.
func (s *Store) sendQueued(target waitTarget) {
	for batch := s.waitQueues.take(target); len(batch) > 0; batch = s.waitQueues.take(target) {
		s.sendBatch(target, batch)
	}
}

// sendBatch sends requests on one dedicated connection, and completes them.
func (s *Store) sendBatch(target waitTarget, batch []*waitRequest) {
	server := s.client
	if target.master != "" {
		server = s.client.Nodes()[target.master]
	}
	sendable, timeout := batch[:0], time.Duration(0)
	for _, r := range batch {
		switch {
		case s.closed.Load():
			r.fail(errClosed)
		case r.ctx.Err() != nil:
			r.fail(r.ctx.Err())
		case server == nil: // The master has left the cluster.
			r.fail(rueidis.ErrNoSlot)
		default:
			// The longest timeout applies, so that a caller with a short deadline cannot make the
			// other requests fail.
			sendable, timeout = append(sendable, r), max(timeout, waitTimeout(r.ctx))
		}
	}
	if len(sendable) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), max(probeTimeout, timeout+timeout/(waitReserveDivisor-1)))
	defer cancel()
	client, release := server.Dedicate()
	// Releasing the connection takes a round trip. It is deferred so that the callers do not wait
	// for it.
	defer release()
	s.sendAndWait(ctx, client, client.DoMulti, sendable, timeout)
	for _, r := range sendable {
		close(r.done)
	}
}

// fail completes a request that was not sent.
func (r *waitRequest) fail(err error) {
	r.results = errorResults(len(r.commands), err)
	close(r.done)
}
