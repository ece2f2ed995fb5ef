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
func (n *Network) Failovers() []proof.FaultKind {
	if n.setup.Replicas == 0 {
		return nil
	}
	const drop = 1
	return []proof.FaultKind{
		n.failoverKind("kill -9 of a Redis master", func(n *Network, at int) proof.Fault { return &killFault{n.Store[at]} }),
		n.failoverKind("SIGSTOP of a Redis master", func(n *Network, at int) proof.Fault { return &pauseFault{n.Store[at]} }),
		n.failoverKind("a Redis master cut from the others of Redis", func(n *Network, at int) proof.Fault {
			return n.newFault("cut", lab.BothWays(n.store[at:at+1], without(n.store, at), lab.Rule{Drop: drop}))
		}),
		n.failoverKind("one-way cut from a Redis master", func(n *Network, at int) proof.Fault {
			return n.newFault("one-way cut", lab.OneWay(n.store[at:at+1], without(n.store, at), lab.Rule{Drop: drop}))
		}),
		n.failoverKind("one-way cut to a Redis master", func(n *Network, at int) proof.Fault {
			return n.newFault("one-way cut", lab.OneWay(without(n.store, at), n.store[at:at+1], lab.Rule{Drop: drop}))
		}),
		n.failoverKind("a Redis master cut from all", func(n *Network, at int) proof.Fault {
			return n.newFault("cut", lab.BothWays(n.store[at:at+1], append(without(n.store, at), n.nodes...), lab.Rule{Drop: drop}))
		}),
		n.failoverKind("a Redis master and a node cut from all others", func(n *Network, at int) proof.Fault {
			rest := append(without(n.store, at), n.nodes[1:]...)
			return n.newFault("cut", lab.BothWays([]*lab.Host{n.store[at], n.nodes[0]}, rest, lab.Rule{Drop: drop}))
		}),
	}
}

// failoverKind returns a kind of fault that affects the server that is master of a random shard at
// the time of injection.
func (n *Network) failoverKind(name string, newFault func(n *Network, master int) proof.Fault) proof.FaultKind {
	kind := proof.FaultKind{
		Name: name, MinDuration: 500 * time.Millisecond, MaxDuration: maxDuration,
		New: func(_ *proof.Topology, rng *rand.Rand) proof.Fault {
			return &failoverFault{n: n, name: name, shard: rng.IntN(max(1, n.setup.Shards)), newFault: newFault}
		},
	}
	if n.setup.WaitReplicas < n.setup.Replicas {
		return proof.WithLaggingReplica(kind)
	}
	return kind
}

type failoverFault struct {
	n        *Network
	name     string
	shard    int
	newFault func(n *Network, master int) proof.Fault
	fault    proof.Fault // nil until injected
}

// Name implements proof.Fault.
func (f *failoverFault) Name() string { return fmt.Sprintf("%s, shard %d", f.name, f.shard+1) }

// Inject implements proof.Fault.
func (f *failoverFault) Inject(ctx context.Context) error {
	at, err := f.n.servers.findMaster(ctx, f.shard)
	if err != nil {
		return err
	}
	f.fault = f.newFault(f.n, at)
	return f.fault.Inject(ctx)
}

// Heal implements proof.Fault. It returns when the store has fully recovered.
func (f *failoverFault) Heal(ctx context.Context) error {
	if f.fault == nil {
		return nil
	}
	if err := f.fault.Heal(ctx); err != nil {
		return err
	}
	return f.n.awaitStore(ctx)
}

// killFault is a fault that kills and restarts a process.
type killFault struct{ *server.Process }

func (e *killFault) Name() string                   { return "kill -9 of " + e.Process.Name }
func (e *killFault) Inject(context.Context) error   { e.Kill(); return nil }
func (e *killFault) Heal(ctx context.Context) error { return e.StartWithRetries(ctx) }

// pauseFault is a fault that pauses a process.
type pauseFault struct{ *server.Process }

func (s *pauseFault) Name() string                 { return "SIGSTOP of " + s.Process.Name }
func (s *pauseFault) Inject(context.Context) error { return s.Pause() }
func (s *pauseFault) Heal(context.Context) error   { return s.Resume() }
