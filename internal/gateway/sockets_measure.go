package gateway

import (
	"context"
	"sync/atomic"
	"time"
)

// Each write raises the socketBudget's estimate of the kernel's memory, but the node is not told
// when a client receives the bytes. So one goroutine asks the kernel how much the sockets really
// hold, corrects the estimate, and lets waiting output continue:
//
//	Run ─> check ─> socketBudget.measure ─┬─> socketMeter.measure, on each loop
//	                                      └─> the sockets of net/http
//
// A shortage is a time in which output has to wait for the kernel's memory (sockets.go).
// socketBudget.shortAt is when output last had to wait, or 0 if there is no shortage.

// The kernel has no event for an acknowledgement, so waiting output polls. The pause grows with
// the number of sockets, which keeps the cost at a few percent of a processor.
const (
	minSocketPause = 10 * time.Millisecond
	maxSocketPause = 200 * time.Millisecond
	pausePerSocket = 40 * time.Microsecond
)

// Run measures the sockets whenever that is necessary, until ctx ends.
func (sb *socketBudget) Run(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-sb.isDue:
		case <-again:
		case <-ctx.Done():
			return
		}

		sockets := sb.check(ctx)
		switch {
		case sb.IsShort():
			again = time.After(min(minSocketPause+time.Duration(sockets)*pausePerSocket, maxSocketPause))
		case sb.Measured() > sb.Limit()/8:
			// A metric reports Measured, and must not stay high after the sockets have drained.
			again = time.After(shortagePeriod)
		default:
			again = nil
		}
	}
}

// check corrects the estimate, closes stalled clients if necessary, and continues the waiting
// output. It returns the number of sockets that have output.
func (sb *socketBudget) check(ctx context.Context) int64 {
	shortAt := sb.shortAt.Load()
	sockets := sb.correctEstimate(ctx)
	sb.closeStalled(ctx)
	sb.loops.RunOnAll(ctx, func(l *loop, done chan<- struct{}) { l.sockets.continueWaiting(l, done) })

	sb.endShortage(shortAt)
	return sockets
}

// endShortage ends the shortage, if there is one, once no output has had to wait for
// shortagePeriod. The argument is the value that sb.shortAt had before the check.
func (sb *socketBudget) endShortage(shortAt int64) {
	age := time.Since(time.Unix(0, shortAt)).Abs() // The clock may have been set back.
	if age > shortagePeriod {
		sb.shortAt.CompareAndSwap(shortAt, 0) // This fails if output has had to wait during the check.
	}
}

// correctEstimate measures the sockets, and returns the number of those that have output.
func (sb *socketBudget) correctEstimate(ctx context.Context) int64 {
	before := sb.estimate.Load()
	var sockets, bytes atomic.Int64
	sb.measure(ctx, func(s busySocket, _ int32) {
		sockets.Add(1)
		bytes.Add(s.bytes)
	})

	sb.measured.Store(bytes.Load())
	// Replace only the old part of the estimate, so that the writes during the measurement still
	// count.
	sb.estimate.Add(bytes.Load() - before)
	return sockets.Load()
}

// busySocket is a socket that has output, in the kernel or in its connection's queue. It belongs
// either to a loop or to net/http.
type busySocket struct {
	loop *loop
	conn id
	http *httpConn

	bytes int64 // memory in the kernel

	// findStalled sets these fields.
	queued  int64         // memory of the output queue
	stalled time.Duration // see poll.Progress
}

// measure calls visit concurrently for the sockets that have output. It returns early if ctx ends.
func (sb *socketBudget) measure(ctx context.Context, visit func(s busySocket, fd int32)) {
	sb.loops.RunOnAll(ctx, func(l *loop, done chan<- struct{}) { l.sockets.measure(l, visit, done) })

	for _, c := range sb.httpConns.all() {
		withDescriptor(c.socket, func(fd int32) {
			if bytes := sb.memoryOf(fd); bytes > 0 {
				visit(busySocket{http: c, bytes: bytes}, fd)
			}
		})
	}
}

// measure calls visit for each socket of l that has output, over several turns if necessary, and
// then signals done. It also tracks the lag of each connection that has a queue: the time for
// which the node has waited for the client, less the time for which the client has waited.
func (sm *socketMeter) measure(l *loop, visit func(busySocket, int32), done chan<- struct{}) {
	// Measurements are regular only during a shortage. Nothing is known about what a client did in
	// a longer pause, so the rest of it does not count towards the lag.
	elapsed := min(time.Since(sm.measuredAt), maxSocketPause)
	sm.measuredAt = time.Now()

	l.visitConns(func(c *conn) (used int) {
		if c.kind() == Public {
			sm.measureConn(l, c, visit, elapsed)
		}
		return 0 // This uses none of the turn's budget, because it costs far less than a write.
	}, func() { done <- struct{}{} })
}

// measureConn does the work of socketMeter.measure for one connection of a public listener.
func (sm *socketMeter) measureConn(l *loop, c *conn, visit func(busySocket, int32), elapsed time.Duration) {
	var bytes int64
	mayHoldOutput := int(c.index) < len(sm.mayHold) && sm.mayHold[c.index] // A write sets the flag.
	if mayHoldOutput {
		bytes = sm.measureSocket(l, c, visit)
	}
	if c.out == nil {
		return
	}

	// An HTTP/2 stream has no socket to measure. It waits for its client, unless the node holds
	// back the whole connection.
	isStreamBusy := c.stream() != nil && !l.g.sockets.holdsBack(c.stream().httpConn)
	l.sender.TrackLag(l, c, bytes > 0 || isStreamBusy, elapsed)
}

// measureSocket returns the kernel's memory for the output of c, and calls visit if c has output.
// An HTTP/2 stream has no socket of its own, so its result is 0.
func (sm *socketMeter) measureSocket(l *loop, c *conn, visit func(busySocket, int32)) (bytes int64) {
	l.sender.FlushConn(l, c)

	hasOutput := false
	c.withDescriptor(func(fd int32) {
		bytes = l.g.sockets.memoryOf(fd)
		if c.out != nil {
			// The budget has already allowed this part of the queue, so it can reach the kernel at
			// any time.
			bytes = max(bytes, int64(c.out.ready))
		}

		hasOutput = bytes > 0 || c.out != nil
		if hasOutput {
			visit(busySocket{loop: l, conn: c.id, bytes: bytes}, fd)
		}
	})

	sm.mayHold[c.index] = hasOutput // Measurements skip an empty socket until its next write.
	return bytes
}
