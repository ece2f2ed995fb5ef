package cluster

import (
	"context"
	"fmt"
	"sync/atomic"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// Publish sends each push to the owner of its key, waits for all of them, and returns one receipt
// for each. See channel.Hub.Publish.
func (c *Cluster) Publish(ctx context.Context, pushes []message.Push) []message.Receipt {
	c.awaitPlace(ctx)
	if c.view.Load().ownsAll(pushes) {
		return c.hub.Publish(ctx, pushes)
	}
	c.hub.Admit()
	told := make(chan []message.Receipt, 1)
	receipts, posted := c.start(0, false, pushes, func(r []message.Receipt) { told <- r })
	c.hub.Flush(posted)
	if receipts != nil {
		return receipts
	}
	return <-told
}

// Start is like Publish, for callers that must not block. See channel.Hub.Start.
func (c *Cluster) Start(from channel.SinkID, pushes []message.Push, done func([]message.Receipt)) ([]message.Receipt, channel.SinkSet) {
	if c.view.Load().ownsAll(pushes) {
		return c.hub.Start(from, pushes, done)
	}
	return c.start(from, true, pushes, done)
}

func (v *view) ownsAll(pushes []message.Push) bool {
	for i := range pushes {
		if !v.owns(pushes[i].Key) {
			return false
		}
	}
	return true
}

// start sends each push to the owner of its key. If the argument "told" is true, the argument
// "from" identifies the caller's sink, and that sink is flushed after the callback has run.
func (c *Cluster) start(from channel.SinkID, told bool, pushes []message.Push, done func([]message.Receipt)) ([]message.Receipt, channel.SinkSet) {
	if why := c.refusal.Load(); why != nil {
		return failed(len(pushes), fmt.Errorf("%w: the cluster does not admit this node: %v", message.ErrUnreachable, *why)), 0
	}
	v := c.view.Load()
	g := &gathering{receipts: make([]message.Receipt, len(pushes)), done: done}
	parts := g.split(v, pushes)
	g.left.Store(int32(len(parts)) + 1)
	var posted channel.SinkSet
	for _, p := range parts {
		posted |= c.startPart(v, from, told, p)
	}
	if g.left.Add(-1) == 0 {
		return g.receipts, posted
	}
	return nil, posted
}

// unlinked returns the error for a request to an owner to which this node has no link.
func unlinked(owner string) error {
	if owner == "" {
		return errAlone
	}
	return fmt.Errorf("%w: no link with node %s yet", message.ErrUnreachable, owner)
}

// startPart starts the pushes of one owner, either locally or over its link.
func (c *Cluster) startPart(v *view, from channel.SinkID, told bool, p *part) (posted channel.SinkSet) {
	if p.owner == v.self && v.self != "" {
		// The hub itself flushes the caller's sink after the callback.
		receipts, posted := c.hub.Start(from, p.pushes, func(r []message.Receipt) { p.take(r) })
		if receipts != nil {
			p.takeNow(receipts)
		}
		return posted
	}
	l := v.links[p.owner]
	if l == nil {
		p.takeNow(failed(len(p.pushes), unlinked(p.owner)))
		return 0
	}
	l.Start(p.pushes, func(r []message.Receipt) {
		if p.take(r) && told {
			c.touch(channel.SinkSet(1) << from) // the link calls peers.Flush next
		}
	})
	return channel.SinkSet(1) << c.sink // the caller's flush sends all started pushes together
}

func failed(n int, err error) []message.Receipt {
	receipts := make([]message.Receipt, n)
	for i := range receipts {
		receipts[i].Err = err
	}
	return receipts
}

// gathering collects the receipts from several owners, in the order of the pushes.
type gathering struct {
	receipts []message.Receipt
	done     func([]message.Receipt)
	left     atomic.Int32 // parts without receipts, plus one while parts are being started
}

// part holds the pushes whose keys have the same owner.
type part struct {
	*gathering
	owner  string
	pushes []message.Push
	places []int // index of each push in the call; nil if the part is the whole call
}

// split groups pushes by owner. Pushes to the same key keep their order.
func (g *gathering) split(v *view, pushes []message.Push) []*part {
	if len(pushes) == 1 {
		return []*part{{gathering: g, owner: v.owner(pushes[0].Key), pushes: pushes}}
	}
	var parts []*part
	of := map[string]*part{}
	for i := range pushes {
		owner := v.owner(pushes[i].Key)
		p := of[owner]
		if p == nil {
			p = &part{gathering: g, owner: owner}
			of[owner] = p
			parts = append(parts, p)
		}
		p.pushes = append(p.pushes, pushes[i])
		p.places = append(p.places, i)
	}
	return parts
}

// takeNow records receipts of p that are available immediately, while Cluster.start is still
// running. It never calls the done callback.
func (p *part) takeNow(receipts []message.Receipt) {
	p.fill(receipts)
	p.left.Add(-1)
}

// take records the receipts of p. If no other part is still waiting for receipts, it calls the done
// callback and returns true. It may be called with a lock held.
func (p *part) take(receipts []message.Receipt) (last bool) {
	p.fill(receipts)
	if p.left.Add(-1) > 0 {
		return false
	}
	p.done(p.receipts)
	return true
}

func (p *part) fill(receipts []message.Receipt) {
	if p.places == nil {
		copy(p.receipts, receipts)
		return
	}
	for i, at := range p.places {
		p.receipts[at] = receipts[i]
	}
}
