package proof

import (
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/base/sleep"
)

const (
	probeTimeout = 5 * time.Second // time limit of each wait in a round of probes
	// minimum time allowed for all rounds; enough for a client to notice a dead connection
	minProbeDuration = 30 * time.Second
)

// probe detects connections that are open but receive nothing. Checking stored messages alone would
// not detect such a connection, because the subscriber would catch up on its next connection.
//
// probe runs after all faults are healed and the subscribers have reconnected. In each round, it
// pushes a stored and an unstored message, the probes, to every key that has a subscriber. It stops
// when all subscribers have received the probes of one round. Subscribers that read only from the
// store need not receive the unstored message.
func (r *run) probe(ctx context.Context, deadline time.Duration) {
	r.probing.Store(true)
	p := r.newPusher(-1, pushProtocols()[0])
	defer p.close()
	var notReceiving []*subscriber
	for deadline = max(deadline, r.ledger.now()+minProbeDuration); r.ledger.now() < deadline && ctx.Err() == nil; {
		r.awaitConnected(ctx)
		sent := r.pushProbes(ctx, p)
		notReceiving = r.awaitProbes(ctx, sent)
		if len(notReceiving) == 0 {
			return
		}
		r.logf("%d subscribers did not receive the probes, such as %v; %s", len(notReceiving), notReceiving[0], notReceiving[0].describeRecentEvents())
	}
	for _, sub := range notReceiving {
		r.ledger.addFinding(NotReceiving, "%v: the probes did not arrive after all faults were healed; %s", sub, sub.describeRecentEvents())
	}
}

// describeRecentEvents describes the most recent events of the subscriber.
func (sub *subscriber) describeRecentEvents() string {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	return fmt.Sprintf("connection %d to %s; the previous one ended with %v: %s", sub.connNumber, sub.node, sub.closeReason, formatEvents(sub.events[max(0, len(sub.events)-12):]))
}

// awaitConnected waits until all subscribers are connected, for at most probeTimeout.
func (r *run) awaitConnected(ctx context.Context) {
	offline := func(sub *subscriber) bool { return !sub.isStablyConnected() }
	for until := r.ledger.now() + probeTimeout; slices.ContainsFunc(r.subscribers, offline) && r.ledger.now() < until && ctx.Err() == nil; {
		sleep.For(ctx, 20*time.Millisecond)
	}
}

// pushProbes pushes one stored and one unstored message to each key that has a subscriber. It
// returns the pushes by key. Overlapping nodes pass no unstored messages on, so each gets its own.
func (r *run) pushProbes(ctx context.Context, p *pusher) [][]*push {
	sent := make([][]*push, len(r.ledger.keys))
	pushToAll := func(expire int) {
		for _, key := range r.subscribedKeys() {
			m := p.newPush(key, expire)
			p.pushWithRetries(ctx, m)
			sent[key.index] = append(sent[key.index], m)
		}
	}
	pushToAll(86400)
	if !r.cfg.Topology.isOverlap {
		pushToAll(0)
		return sent
	}
	for _, p.node = range r.cfg.Topology.Nodes {
		pushToAll(0)
	}
	return sent
}

// awaitProbes returns the subscribers that did not receive their probes in time.
func (r *run) awaitProbes(ctx context.Context, sent [][]*push) (notReceiving []*subscriber) {
	for until := r.ledger.now() + probeTimeout; ; sleep.For(ctx, 20*time.Millisecond) {
		notReceiving = slices.DeleteFunc(slices.Clone(r.subscribers), func(sub *subscriber) bool { return sub.hasReceived(sent[sub.key.index]) })
		if len(notReceiving) == 0 || r.ledger.now() > until || ctx.Err() != nil {
			return notReceiving
		}
	}
}

// hasReceived reports whether the subscriber has received the stored probe, which is the first of
// the given pushes, and one of the unstored probes. It ignores pushes that were not acknowledged,
// and those that the subscriber's protocol does not deliver.
func (sub *subscriber) hasReceived(sent []*push) bool {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	has := func(m *push) bool { return !m.acked || sub.received[m.number] }
	return has(sent[0]) && (sub.protocol.storedOnly || slices.ContainsFunc(sent[1:], has))
}
