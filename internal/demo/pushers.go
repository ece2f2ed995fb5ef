package demo

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"gopush/client"
)

// retryPause is how long a pusher waits after a refusal.
const retryPause = 50 * time.Millisecond

// pushers act as the backends of a cluster, one for each room. Each pusher sends its lines in
// order, and waits for the response before it sends the next line. It uses a different node for
// each line, regardless of which node owns the room. A push that was certainly not stored is
// retried at the next node. A push without a response is not retried, because it may have been
// stored.
type pushers struct {
	nodes   []*client.Publisher
	rooms   []*roomPusher
	lines   [][]byte
	journal *journal

	acknowledged, refused atomic.Int64 // counts of pushes, for the progress line and the report
	fell                  atomic.Int64 // time of the kill by the journal's clock; 0 before the kill
}

// roomPusher pushes to one room.
type roomPusher struct {
	room  int
	lines chan int // lines to push, in order

	// unanswered lists the lines whose push got no response. The pusher's goroutine owns it until
	// that goroutine ends.
	unanswered []int
	// again is the time, by the journal's clock, of the first acknowledgment of a push that started
	// after the kill. It is 0 until then.
	again atomic.Int64
}

func newPushers(admins []string, rooms int, lines [][]byte, j *journal) (*pushers, error) {
	p := &pushers{lines: lines, journal: j}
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

// run starts a pusher for each room. The returned channel is closed when all pushers have ended,
// either because ctx has ended or because end was called and all lines are pushed. If rate is
// positive, lines are queued for a pusher that is delayed. Otherwise push blocks until the pusher
// is ready.
func (p *pushers) run(ctx context.Context, rate int) (ended <-chan struct{}) {
	waiting := 0
	if rate > 0 {
		waiting = len(p.lines)
	}
	var working sync.WaitGroup
	for _, r := range p.rooms {
		r.lines = make(chan int, waiting)
		working.Go(func() { p.work(ctx, r) })
	}
	done := make(chan struct{})
	go func() {
		working.Wait()
		close(done)
	}()
	return done
}

// push hands a line to all pushers.
func (p *pushers) push(ctx context.Context, line int) error {
	for _, r := range p.rooms {
		select {
		case r.lines <- line:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// end tells the pushers that there are no more lines.
func (p *pushers) end() {
	for _, r := range p.rooms {
		close(r.lines)
	}
}

// killed records the current time as the time of the kill.
func (p *pushers) killed() { p.fell.Store(int64(p.journal.now())) }

// recovered returns the time from the kill until every room had a push acknowledged again.
func (p *pushers) recovered() (longest time.Duration) {
	for _, r := range p.rooms {
		longest = max(longest, time.Duration(r.again.Load()-p.fell.Load()))
	}
	return longest
}

// work is the goroutine of one pusher.
func (p *pushers) work(ctx context.Context, r *roomPusher) {
	for {
		select {
		case line, ok := <-r.lines:
			if !ok {
				return
			}
			p.carry(ctx, r, line)
		case <-ctx.Done():
			return
		}
	}
}

// carry pushes a line, and retries until the push is acknowledged or its outcome is unknown.
func (p *pushers) carry(ctx context.Context, r *roomPusher, line int) {
	p.journal.note(r.room, line)
	for turn := r.room + line; ctx.Err() == nil; turn++ {
		began := p.journal.now()
		err := p.once(ctx, p.nodes[turn%len(p.nodes)], r.room, line)
		switch {
		case err == nil:
			p.acknowledged.Add(1)
			if fell := p.fell.Load(); fell > 0 && int64(began) > fell && r.again.Load() == 0 {
				r.again.Store(int64(p.journal.now()))
			}
			return
		case ctx.Err() != nil:
			return
		case !refusedBeforeTaken(err):
			r.unanswered = append(r.unanswered, line)
			return
		}
		p.refused.Add(1)
		if sleep(ctx, retryPause) != nil {
			return
		}
	}
}

func (p *pushers) once(ctx context.Context, at *client.Publisher, room, line int) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, err := at.Push(ctx, roomKey(room), p.lines[line])
	return err
}

// refusedBeforeTaken reports whether a push that failed with err was certainly not stored, because
// a node refused it or no node was reached.
func refusedBeforeTaken(err error) bool {
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
		return true
	}
	return !uncertain(err)
}
