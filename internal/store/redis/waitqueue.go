package redis

import (
	"context"
	"sync"
	"time"

	"github.com/redis/rueidis"
)

// WAIT blocks its connection and covers only the writes of that connection. Concurrent calls that
// must wait for replicas therefore share a dedicated connection and one WAIT, as in a group commit.
// Each master has a queue of requests, and up to maxWaitConns sender goroutines. A sender takes all
// queued requests and sends them in one pipeline:
//
//	callers ─> queue of their master ─> sender ─> all commands, a dummy SET, WAIT

// waitRequest is a group of commands whose effects must reach the replicas.
type waitRequest struct {
	names    []string // the Redis keys of the commands; all in one slot of a Redis Cluster
	commands []rueidis.Completed

	ctx  context.Context // the caller's context; the request is not sent once it has ended
	done chan struct{}   // closed when the sender has set the fields below

	results []rueidis.RedisResult // one result for each command
	// results of the dummy SET and the WAIT that follow the commands
	dummyResult, waitResult rueidis.RedisResult
}

// waitTarget identifies the master, or else the slot, to which a request goes. Requests with the
// same waitTarget can share a connection. Without a Redis Cluster, it is always the zero value.
type waitTarget struct {
	master string // address of the slot's master; "" if it is not known
	slot   uint16 // slot of the request's Redis keys; set only if the slot's master is not known
}

// waitQueue holds the unsent requests for one master or slot. It needs no length limit, because
// each caller blocks until its requests are answered or time out.
type waitQueue struct {
	requests []*waitRequest
	senders  int
}

// waitQueues holds the queues of requests that must wait for replicas, one for each master or slot.
// A queue exists only while a goroutine is sending its requests.
type waitQueues struct {
	mu       sync.Mutex
	byTarget map[waitTarget]*waitQueue
}

// add appends requests to the queue for target. It reports whether the caller must start another
// goroutine that runs sendQueued.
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
	// If the queue already has requests, a sender goroutine is about to start, or all senders are
	// busy. In both cases, the sender that takes those requests will take the new ones too.
	wasEmpty := len(q.requests) == 0
	q.requests = append(q.requests, requests...)
	if !wasEmpty || q.senders == maxWaitConns {
		return false
	}
	q.senders++
	return true
}

// take removes and returns all requests in the queue for target. If there are none, the calling
// goroutine no longer counts as a sender of that queue, and must exit.
func (w *waitQueues) take(target waitTarget) (requests []*waitRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()
	q := w.byTarget[target]
	requests, q.requests = q.requests, nil
	if len(requests) == 0 {
		q.senders--
		if q.senders == 0 {
			delete(w.byTarget, target)
		}
	}
	return requests
}

// enqueue adds each request to the queue of the master that has its Redis keys, and starts
// goroutines to send the requests if necessary. The caller must then wait until the channel
// waitRequest.done of each request is closed.
func (w *replicaWaiter) enqueue(ctx context.Context, requests []*waitRequest) {
	var nodes map[string]rueidis.Client
	if w.pool.isCluster() {
		nodes = w.pool.Nodes()
	}
	byTarget := map[waitTarget][]*waitRequest{}
	for _, r := range requests {
		r.ctx, r.done = ctx, make(chan struct{})
		target := w.targetOf(r.names[0], nodes)
		byTarget[target] = append(byTarget[target], r)
	}
	for target, requests := range byTarget {
		if w.waitQueues.add(target, requests) && !w.pool.startGoroutine(func() { w.sendQueued(target) }) {
			w.sendQueued(target) // The store is closed, so this fails the requests at once.
		}
	}
}

// targetOf returns the waitTarget for a Redis key. The parameter "nodes" holds the servers of a
// Redis Cluster, and is nil without a cluster.
func (w *replicaWaiter) targetOf(name string, nodes map[string]rueidis.Client) waitTarget {
	if nodes == nil {
		return waitTarget{}
	}
	if w.topology.slots.Load() != nil {
		if master := w.topology.masterOf(name); nodes[master] != nil {
			return waitTarget{master: master}
		}
	}
	return waitTarget{slot: w.pool.slotOf(name)}
}

// sendQueued sends batches of requests until the queue of target is empty.
func (w *replicaWaiter) sendQueued(target waitTarget) {
	for batch := w.waitQueues.take(target); len(batch) > 0; batch = w.waitQueues.take(target) {
		w.sendBatch(target, batch)
	}
}

// sendBatch sends requests on one dedicated connection, and completes them.
func (w *replicaWaiter) sendBatch(target waitTarget, batch []*waitRequest) {
	server := w.pool.Client
	if target.master != "" {
		server = w.pool.Nodes()[target.master]
	}
	sendable, timeout := batch[:0], time.Duration(0)
	for _, r := range batch {
		switch {
		case w.pool.closed.Load():
			r.fail(errClosed)
		case r.ctx.Err() != nil:
			r.fail(r.ctx.Err())
		case server == nil: // The master has left the cluster.
			r.fail(rueidis.ErrNoSlot)
		default:
			// All requests share one WAIT. It gets the longest of their timeouts, so that a caller
			// with a short deadline cannot make the other requests fail.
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
	w.sendAndWait(ctx, client, client.DoMulti, sendable, timeout)
	for _, r := range sendable {
		close(r.done)
	}
}

// fail completes a request that was not sent.
func (r *waitRequest) fail(err error) {
	r.results = errorResults(len(r.commands), err)
	close(r.done)
}
