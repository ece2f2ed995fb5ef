package network

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"gopush/internal/testkit/server"
	"gopush/test/proof"
	"gopush/test/proof/lab"
)

// Failovers returns faults that affect the master of a shard. Most last long enough for a replica
// to take over. The result is nil if the store has no replicas.
func (n *Network) Failovers() []proof.Kind {
	if n.setup.Replicas == 0 {
		return nil
	}
	const drop = 1
	return []proof.Kind{
		n.failover("kill -9 of a Redis master", func(n *Network, at int) proof.Fault { return &ended{n.Store[at]} }),
		n.failover("SIGSTOP of a Redis master", func(n *Network, at int) proof.Fault { return &stopped{n.Store[at]} }),
		n.failover("a Redis master cut from the others of Redis", func(n *Network, at int) proof.Fault {
			return n.fault("cut", lab.Each(n.store[at:at+1], others(n.store, at), lab.Rule{Drop: drop}))
		}),
		n.failover("one-way cut from a Redis master", func(n *Network, at int) proof.Fault {
			return n.fault("one-way cut", lab.OneWay(n.store[at:at+1], others(n.store, at), lab.Rule{Drop: drop}))
		}),
		n.failover("one-way cut to a Redis master", func(n *Network, at int) proof.Fault {
			return n.fault("one-way cut", lab.OneWay(others(n.store, at), n.store[at:at+1], lab.Rule{Drop: drop}))
		}),
		n.failover("a Redis master cut from all", func(n *Network, at int) proof.Fault {
			return n.fault("cut", lab.Each(n.store[at:at+1], append(others(n.store, at), n.nodes...), lab.Rule{Drop: drop}))
		}),
		n.failover("a Redis master and a node cut from all others", func(n *Network, at int) proof.Fault {
			rest := append(others(n.store, at), n.nodes[1:]...)
			return n.fault("cut", lab.Each([]*lab.Host{n.store[at], n.nodes[0]}, rest, lab.Rule{Drop: drop}))
		}),
	}
}

// failover returns a kind of fault that affects the server that is master of a random shard at the
// time of injection.
func (n *Network) failover(name string, of func(n *Network, master int) proof.Fault) proof.Kind {
	return proof.Kind{
		Name: name, Shortest: 500 * time.Millisecond, Longest: longest,
		New: func(_ *proof.Topology, draw *rand.Rand) proof.Fault {
			return &failover{n: n, name: name, shard: draw.IntN(max(1, n.setup.Shards)), of: of}
		},
	}
}

type failover struct {
	n     *Network
	name  string
	shard int
	of    func(n *Network, master int) proof.Fault
	fault proof.Fault // nil until injected
}

// Name implements proof.Fault.
func (f *failover) Name() string { return fmt.Sprintf("%s, shard %d", f.name, f.shard+1) }

// Inject implements proof.Fault.
func (f *failover) Inject(ctx context.Context) error {
	at, err := f.n.servers.master(ctx, f.shard)
	if err != nil {
		return err
	}
	f.fault = f.of(f.n, at)
	return f.fault.Inject(ctx)
}

// Heal implements proof.Fault. It returns when the store has fully recovered.
func (f *failover) Heal(ctx context.Context) error {
	if f.fault == nil {
		return nil
	}
	if err := f.fault.Heal(ctx); err != nil {
		return err
	}
	return f.n.awaitStore(ctx)
}

// ended is a fault that kills and restarts a process.
type ended struct{ *server.Process }

func (e *ended) Name() string                   { return "kill -9 of " + e.Process.Name }
func (e *ended) Inject(context.Context) error   { e.Kill(); return nil }
func (e *ended) Heal(ctx context.Context) error { return e.StartWithRetries(ctx) }

// stopped is a fault that pauses a process.
type stopped struct{ *server.Process }

func (s *stopped) Name() string                 { return "SIGSTOP of " + s.Process.Name }
func (s *stopped) Inject(context.Context) error { return s.Pause() }
func (s *stopped) Heal(context.Context) error   { return s.Resume() }
