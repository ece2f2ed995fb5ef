package proof

import (
	"context"
	"fmt"
	"slices"
	"time"
)

const (
	probeTime = 5 * time.Second // time limit of each wait in a round of probes
	// minimum time allowed for all rounds; enough for a client to notice a dead connection
	probeLeast = 30 * time.Second
)

// probe detects connections that are open but receive nothing. Checking stored messages alone would
// miss them, because the next connection would catch up.
//
// It runs after all faults are healed and the devices have reconnected. It pushes to every key in
// rounds, until all devices have received the messages of one round. Devices that read only from
// the store need not receive the unstored message.
func (r *run) probe(ctx context.Context, deadline time.Duration) {
	r.probing.Store(true)
	p := r.newPusher(-1, ways()[0])
	defer p.close()
	var deaf []*device
	for deadline = max(deadline, r.ledger.now()+probeLeast); r.ledger.now() < deadline && ctx.Err() == nil; {
		r.awaitOpen(ctx)
		sent := r.pushProbes(ctx, p)
		if deaf = r.awaitProbes(ctx, sent); len(deaf) == 0 {
			return
		}
		r.logf("%d devices did not get what was pushed, such as %v; %s", len(deaf), deaf[0], deaf[0].lately())
	}
	for _, d := range deaf {
		r.ledger.find(Deaf, "%v: what was pushed when all worked again did not come; %s", d, d.lately())
	}
}

// lately describes the most recent events of the device.
func (d *device) lately() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return fmt.Sprintf("its connection %d to %s, before which one ended with %v: %s", d.visit, d.node, d.why, story(d.events[max(0, len(d.events)-12):]))
}

// awaitOpen waits until all devices are connected, for at most probeTime.
func (r *run) awaitOpen(ctx context.Context) {
	away := func(d *device) bool { return !d.isStaying() }
	for until := r.ledger.now() + probeTime; slices.ContainsFunc(r.devices, away) && r.ledger.now() < until && ctx.Err() == nil; {
		pause(ctx, 20*time.Millisecond)
	}
}

// pushProbes pushes one stored and one unstored message to each key that has a device. It returns
// the pushes by key.
func (r *run) pushProbes(ctx context.Context, p *pusher) [][]*push {
	sent := make([][]*push, len(r.ledger.keys))
	for _, key := range r.subscribedKeys() {
		both := []*push{p.new(key, 86400), p.new(key, 0)}
		for _, m := range both {
			p.insist(ctx, m)
		}
		sent[key.index] = both
	}
	return sent
}

// awaitProbes returns the devices that did not receive their probes in time.
func (r *run) awaitProbes(ctx context.Context, sent [][]*push) (deaf []*device) {
	for until := r.ledger.now() + probeTime; ; pause(ctx, 20*time.Millisecond) {
		deaf = slices.DeleteFunc(slices.Clone(r.devices), func(d *device) bool { return d.heard(sent[d.key.index]) })
		if len(deaf) == 0 || r.ledger.now() > until || ctx.Err() != nil {
			return deaf
		}
	}
}

// heard reports whether the device has received all acknowledged pushes in sent that its protocol
// delivers.
func (d *device) heard(sent []*push) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !slices.ContainsFunc(sent, func(m *push) bool { return m.acked && !d.has[m.number] && (m.stored || !d.how.stored) })
}
