package measure

import (
	"context"
	"math/rand/v2"
	"time"
)

// pace says when messages are due.
type pace struct {
	clock
	began time.Duration
	rate  float64 // messages per second; 0 means no limit
}

// due waits until message i is due and returns its due time, or the current time if there is no
// rate. The latency of a message that is pushed late therefore includes the delay.
func (p pace) due(ctx context.Context, i int) time.Duration {
	if p.rate == 0 {
		return p.now()
	}
	due := p.began + time.Duration(float64(i)/p.rate*float64(time.Second))
	p.sleepUntil(ctx, due)
	return due
}

// pusher is a publisher with the keys that only it pushes to.
type pusher struct {
	conn      *publisher // nil until the pusher has connected
	pipelined bool
	keys      []int // numbers of the keys that this pusher pushes to
	names     []string
	sent      []int64    // message counts by key number, shared by all pushers
	nextIndex int        // index of the next key in keys
	random    *rand.Rand // nil if keys are used in turn
	batch     []push     // preallocated pushes for the largest write
}

// pipelineWriteSize is the number of messages per write of a pipelined publisher, if the window
// allows it.
const pipelineWriteSize = 256

// newPusher returns pusher number i of the layout. It pushes to the keys with the numbers i,
// i+l.publishers, and so on.
func newPusher(l *layout, i int, sent []int64, keyOf func(int) string) *pusher {
	p := &pusher{pipelined: l.pipelined, sent: sent}
	for key := i; key < l.keys; key += l.publishers {
		p.keys = append(p.keys, key)
		p.names = append(p.names, keyOf(key))
	}
	if l.random {
		p.random = rand.New(rand.NewPCG(1, uint64(i)))
	}
	limit := l.batch
	if l.pipelined {
		limit = max(limit, pipelineWriteSize/l.batch*l.batch)
	}
	for range limit {
		p.batch = append(p.batch, push{payload: l.content.newPayload(l.size)})
	}
	return p
}

// run reserves messages from the window g and pushes each when it is due, until no messages remain.
func (p *pusher) run(ctx context.Context, failed func(error), g *sendWindow, pace pace) error {
	write, limit := p.conn.push, p.conn.batch
	if p.pipelined {
		line := p.conn.startPipeline(failed)
		defer line.finish()
		write = line.push
		if pace.rate == 0 {
			limit = len(p.batch)
		}
	}
	for {
		first, n := g.reserve(p.conn.batch, limit)
		if n == 0 {
			return nil
		}
		due := pace.due(ctx, first)
		p.stamp(p.batch[:n], due)
		if err := write(p.batch[:n]); err != nil {
			return err
		}
	}
}

// stamp assigns the next keys to the messages in batch and stamps their payloads.
func (p *pusher) stamp(batch []push, due time.Duration) {
	for i := range batch {
		key := p.next()
		p.sent[p.keys[key]]++
		stamp(batch[i].payload, p.keys[key], p.sent[p.keys[key]], due)
		batch[i].key = p.names[key]
	}
}

// next returns the index in p.keys of the next key to push to.
func (p *pusher) next() int {
	if p.random != nil {
		return p.random.IntN(len(p.keys))
	}
	i := p.nextIndex
	p.nextIndex = (p.nextIndex + 1) % len(p.keys)
	return i
}
