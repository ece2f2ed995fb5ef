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
	names    []string // all in one slot of a Redis Cluster
	commands []rueidis.Completed

	ctx  context.Context // of the caller; the request is not sent after it has ended
	done chan struct{}   // closed when the sender has set the fields below

	results                 []rueidis.RedisResult // of the commands
	dummyResult, waitResult rueidis.RedisResult   // of the write before WAIT, and of WAIT
}

// waitTarget identifies the requests that can share a connection. It is zero without a Redis
// Cluster.
type waitTarget struct {
	master string // address; "" if the master of the slot is not known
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
	wasEmpty := len(q.requests) == 0 // otherwise a sender is starting, or all are busy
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

// enqueue hands requests to the senders of their masters. The caller waits for each done channel.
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

// targetOf returns the target for a name. nodes are the servers of a Redis Cluster, or nil.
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
			// The longest timeout applies, so that an impatient caller cannot fail the others.
			sendable, timeout = append(sendable, r), max(timeout, waitTimeout(r.ctx))
		}
	}
	if len(sendable) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), max(probeTimeout, timeout+timeout/(waitReserveDivisor-1)))
	defer cancel()
	client, release := server.Dedicate()
	defer release() // Releasing takes a round trip, for which the callers do not wait.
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
