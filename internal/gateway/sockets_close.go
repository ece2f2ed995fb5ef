package gateway

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"gopush/internal/gateway/poll"
)

// A client is stalled if its output does not advance: either its program does not read, or its
// machine is silent. That output holds two kinds of memory, each with its own limit:
//
//	busySocket.bytes    in the kernel's socket buffer   socketBudget.Limit
//	busySocket.queued   in the connection's queue       max_memory_bytes
//
// Waiting frees none of it, so the socketBudget closes stalled clients if they leave too little for
// the others. This is case 3 of the rule in sender_limits.go.

// briefStall is the time after which a client whose program does not read counts as stalled. A
// silent client, which acknowledges nothing, gets maxStall instead. It may only have lost its
// signal, as in a tunnel, and would then miss the reset of its connection.
const briefStall = time.Second

// These errors tell operators which memory the stalled clients have filled.
var (
	errFullSockets = errors.New("their unread output has filled the kernel's socket buffers, which may use half of max_memory_bytes but at most an eighth of the memory")
	errFullQueues  = errors.New("their queues have nearly filled max_memory_bytes")
)

// stalledClose records when and why a stalled client was closed.
type stalledClose struct {
	at    time.Time
	cause error
}

func hasStoppedReading(p poll.Progress) bool { return p.IsBlocked && p.Stalled >= briefStall }

// closeStalled closes stalled clients during a shortage, while they hold memory that other clients
// need. It visits them from the smallest to the largest, and adds up the memory of those that it keeps.
// For each client, the first matching row applies:
//
//	With the kept ones, it holds   | Waiting for memory | Stalled for   | Result
//	over 3/4 of the sockets' limit | any                | any time      | closed
//	over half of max_memory_bytes  | pushes             | any time      | closed
//	over half of max_memory_bytes  | only catch-ups     | maxMemoryWait | closed
//	any amount                     | any                | any time      | kept
//
// Catch-ups can wait longer than pushes, so they give a client more time to read again.
func (sb *socketBudget) closeStalled(ctx context.Context) {
	if !sb.IsShort() { // No output has had to wait for the kernel's memory recently.
		return
	}

	maxHeld, maxQueued := sb.Limit()/4*3, sb.memory.Limit()/2
	socketsAreFull := sb.Measured() > maxHeld
	pushesWait := sb.memory.Used() > sb.memory.FanoutLimit()
	catchUpsWait := sb.stats.WaitingForMemory.Load() > 0
	if !socketsAreFull && !pushesWait && !catchUpsWait {
		return
	}

	var held, queued int64 // what the kept clients have in the kernel, and in their queues
	for _, s := range sb.findStalled(ctx) {
		fillsSockets := held+s.bytes > maxHeld
		fillsQueues := queued+s.queued > maxQueued
		switch {
		case fillsSockets:
			sb.close(s, errFullSockets)
		case fillsQueues && pushesWait:
			sb.close(s, errFullQueues)
		case fillsQueues && catchUpsWait && s.stalled >= maxMemoryWait:
			sb.close(s, errFullQueues)
		default:
			held += s.bytes
			queued += s.queued
		}
	}
}

// findStalled returns the sockets of stalled clients, the smallest first.
func (sb *socketBudget) findStalled(ctx context.Context) []busySocket {
	maxSilence := maxStall
	if sb.Measured() > sb.Limit()-smallWrite {
		// Not even a small write fits, so the node cannot answer heartbeats, and must act sooner.
		maxSilence = 2 * briefStall
	}

	var mu sync.Mutex
	var stalled []busySocket
	sb.measure(ctx, func(s busySocket, fd int32) {
		p := sb.progressOf(fd)
		isStalled := hasStoppedReading(p) || p.Silent >= maxSilence
		if !isStalled {
			return
		}

		s.stalled = p.Stalled
		// A socket of net/http has no loop and no queue. For any other, this function runs on the
		// socket's loop, so it may read the connection.
		if s.loop != nil {
			s.queued = int64(s.loop.conns.At(s.conn.index).out.memoryShare())
		}
		mu.Lock()
		defer mu.Unlock()
		stalled = append(stalled, s)
	})
	if ctx.Err() != nil {
		return nil // The loops may still be measuring.
	}

	slices.SortStableFunc(stalled, func(a, b busySocket) int {
		return cmp.Compare(a.bytes+a.queued, b.bytes+b.queued)
	})
	return stalled
}

// close resets the connection of s, which frees its output at once.
func (sb *socketBudget) close(s busySocket, cause error) {
	sb.lastClose.Store(&stalledClose{time.Now(), cause})
	warn := func(peer, key string) {
		if sb.warnings.Allow(time.Second) {
			sb.log.Warn("closing clients that have stopped reading or answering", "cause", cause,
				"peer", peer, "key", key, "kernel_bytes", s.bytes, "queued_bytes", s.queued)
		}
	}

	if c := s.http; c != nil {
		withDescriptor(c.socket, func(fd int32) { poll.DiscardAfter(fd, 0) })
		if c.socket.Close() == nil {
			warn(c.RemoteAddr().String(), "")
			sb.stats.Closed[Memory].Add(1)
		}
		return
	}
	s.loop.do(func(l *loop) {
		if c := l.find(s.conn); c != nil {
			warn(l.peers.AddrText(l, c), l.firstKey(c))
			l.engine(c).discardAfter(c, 0)
			l.close(c, Memory)
		}
	})
}

// CheckSockets returns the cause if stalled clients were closed in the last ten minutes.
func (g *Gateway) CheckSockets() error {
	last := g.sockets.lastClose.Load()
	if last == nil || time.Since(last.at) > 10*time.Minute {
		return nil
	}
	return last.cause
}
