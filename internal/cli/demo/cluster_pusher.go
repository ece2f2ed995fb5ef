package demo

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"gopush/client"
	"gopush/internal/base/sleep"
)

// retryPause is how long a pusher waits after a failed attempt.
const retryPause = 50 * time.Millisecond

// clusterPusher acts as the backends of a cluster. It runs one pusher for each room. Each pusher
// sends its lines in order, and waits for the response before it sends the next line. It uses a
// different node for each line, regardless of which node owns the room. A failed push is repeated
// at the next node, with the same idempotency key. Going on to the next line would not keep the
// order, because a push without a response may still be stored later.
type clusterPusher struct {
	nodes     []*client.Publisher
	rooms     []*roomPusher
	lines     [][]byte
	pushTimes *pushTimes

	// counts of attempts, for the progress line and the report
	acknowledged, refused, unanswered atomic.Int64
	// time at which the node was killed, from pushTimes.now; 0 before that
	killedAt atomic.Int64
}

// roomPusher pushes to one room.
type roomPusher struct {
	room  int
	lines chan int // lines to push, in order

	// recoveredAt is the time, from pushTimes.now, of the first acknowledgment of a push that
	// started after the node was killed. It is 0 until then.
	recoveredAt atomic.Int64
}

func newClusterPusher(admins []string, rooms int, lines [][]byte, times *pushTimes) (*clusterPusher, error) {
	p := &clusterPusher{lines: lines, pushTimes: times}
	for _, addr := range admins {
		node, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + addr, RetryFor: -1})
		if err != nil {
			return nil, err
		}
		p.nodes = append(p.nodes, node)
	}
	for room := range rooms {
		p.rooms = append(p.rooms, &roomPusher{room: room})
	}
	return p, nil
}

// run starts a pusher for each room, and returns them for waiting. They end after finish was
// called, when all lines are pushed or ctx has ended. If rate is positive, each pusher has a queue,
// so that a delayed pusher does not slow down the other rooms. Otherwise the method push blocks
// until every pusher has taken the line.
func (p *clusterPusher) run(ctx context.Context, rate int) *sync.WaitGroup {
	queueSize := 0
	if rate > 0 {
		queueSize = len(p.lines)
	}
	var wg sync.WaitGroup
	for _, r := range p.rooms {
		r.lines = make(chan int, queueSize)
		wg.Go(func() {
			for line := range r.lines {
				p.pushWithRetry(ctx, r, line)
			}
		})
	}
	return &wg
}

// push hands a line to all pushers.
func (p *clusterPusher) push(ctx context.Context, line int) error {
	for _, r := range p.rooms {
		select {
		case r.lines <- line:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// finish tells the pushers that there are no more lines.
func (p *clusterPusher) finish() {
	for _, r := range p.rooms {
		close(r.lines)
	}
}

// recordKill records that a node is being killed now.
func (p *clusterPusher) recordKill() { p.killedAt.Store(int64(p.pushTimes.now())) }

// recoveryTime returns the time from killing the node until every room had a push acknowledged
// again.
func (p *clusterPusher) recoveryTime() (longest time.Duration) {
	for _, r := range p.rooms {
		longest = max(longest, time.Duration(r.recoveredAt.Load()-p.killedAt.Load()))
	}
	return longest
}

// pushWithRetry pushes a line, and retries until the push is acknowledged or ctx ends.
func (p *clusterPusher) pushWithRetry(ctx context.Context, r *roomPusher, line int) {
	p.pushTimes.record(r.room, line)
	for attempt := r.room + line; ctx.Err() == nil; attempt++ {
		start := p.pushTimes.now()
		err := p.pushOnce(ctx, p.nodes[attempt%len(p.nodes)], r.room, line)
		switch {
		case err == nil:
			p.acknowledged.Add(1)
			if killedAt := p.killedAt.Load(); killedAt > 0 && int64(start) > killedAt && r.recoveredAt.Load() == 0 {
				r.recoveredAt.Store(int64(p.pushTimes.now()))
			}
			return
		case ctx.Err() != nil:
			return
		case isCertainlyNotStored(err):
			p.refused.Add(1)
		default:
			p.unanswered.Add(1)
		}
		if sleep.For(ctx, retryPause) != nil {
			return
		}
	}
}

func (p *clusterPusher) pushOnce(ctx context.Context, at *client.Publisher, room, line int) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, err := at.Push(ctx, roomKey(room), p.lines[line], client.IdempotencyKey(idempotencyKey(line)))
	return err
}

// isCertainlyNotStored reports whether a push that failed with err was certainly not stored,
// because a node refused it or no node was reached.
func isCertainlyNotStored(err error) bool {
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return true
	}
	return !isOutcomeUnknown(err)
}
