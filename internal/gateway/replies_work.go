package gateway

import (
	"context"
	"math"
	"time"

	"gopush/internal/base/fair"
)

// ReserveWork is like ReserveRead, for a request that needs "size" bytes while it works, but has a
// short answer. Such a request may write to the store, and does not wait for slow readers. The
// caller must call release exactly once.
//
// A worker of the pool may call ReserveWork. That is why this memory has its own budget and queues:
// a reply keeps its memory while it waits for a worker, so with a shared budget, replies and
// workers could wait for each other.
func (g *Gateway) ReserveWork(ctx context.Context, from fair.Address, key string, size int) (release func(), err error) {
	t := &ticket{key: "\x00work " + key, from: from, size: int64(size), maxRunning: math.MaxInt}
	t.hasLeft = func() bool { return ctx.Err() != nil }
	t.deadline = time.Now().Add(maxHTTPWait)
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(t.deadline) {
		t.deadline = deadline
	}
	if !g.awaitMemory(t, &g.work) {
		return nil, errTooManyReads
	}
	release = func() {
		g.work.Finish(t.size)
		g.keyQueues.Leave(t)
	}
	if !t.isWanted(time.Now()) {
		g.keyQueues.Refused.Add(1)
		release()
		return nil, errTooManyReads
	}
	return release, nil
}
