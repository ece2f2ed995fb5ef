package network

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"gopush/test/proof"
	"gopush/test/proof/lab"
)

// The durations of network faults range from below the shortest timeout of a node to above its
// longest timeout.
const (
	minDuration = 200 * time.Millisecond
	maxDuration = 8 * time.Second
)

// Kinds returns all kinds of network faults except those of Failovers.
func (n *Network) Kinds() (kinds []proof.FaultKind) {
	for _, between := range n.boundaries() {
		kinds = append(kinds, n.kindsOf(between)...)
	}
	return append(kinds, n.Isolations()...)
}

// boundary is a place where the network can break. Its function choose selects the hosts on both
// sides.
type boundary struct {
	name   string
	choose func(*rand.Rand) (some, others []*lab.Host)
}

func (n *Network) boundaries() []boundary {
	all := []boundary{
		{"node and node", n.chooseNodes},
		{"node and subscribers", func(rng *rand.Rand) (_, _ []*lab.Host) { return randomHost(n.nodes, rng), []*lab.Host{n.subscribers} }},
		{"node and pushers", func(rng *rand.Rand) (_, _ []*lab.Host) { return randomHost(n.nodes, rng), []*lab.Host{n.pushers} }},
		{"node and store", func(rng *rand.Rand) (_, _ []*lab.Host) { return randomHost(n.nodes, rng), n.store }},
	}
	if n.setup.Registry.hasServer() {
		all = append(all, boundary{"node and registry", func(rng *rand.Rand) (_, _ []*lab.Host) { return randomHost(n.nodes, rng), n.registry }})
	}
	return all
}

// chooseNodes returns a random node and one or both of the other nodes.
func (n *Network) chooseNodes(rng *rand.Rand) (some, rest []*lab.Host) {
	i := rng.IntN(len(n.nodes))
	rest = without(n.nodes, i)
	if rng.IntN(2) == 0 {
		rest = randomHost(rest, rng)
	}
	return n.nodes[i : i+1], rest
}

func randomHost(hosts []*lab.Host, rng *rand.Rand) []*lab.Host {
	i := rng.IntN(len(hosts))
	return hosts[i : i+1]
}

// kindsOf returns the kinds of faults between the two sides of b.
func (n *Network) kindsOf(b boundary) []proof.FaultKind {
	kind := func(name string, rules func(some, others []*lab.Host, rng *rand.Rand) []*lab.Rule) proof.FaultKind {
		name += " between " + b.name
		return proof.FaultKind{
			Name: name, MinDuration: minDuration, MaxDuration: maxDuration,
			New: func(_ *proof.Topology, rng *rand.Rand) proof.Fault {
				some, others := b.choose(rng)
				return n.newFault(name, rules(some, others, rng))
			},
		}
	}
	return []proof.FaultKind{
		kind("cut", func(some, others []*lab.Host, _ *rand.Rand) []*lab.Rule {
			return lab.BothWays(some, others, lab.Rule{Drop: 1})
		}),
		kind("one-way cut", func(some, others []*lab.Host, rng *rand.Rand) []*lab.Rule {
			return eitherWay(some, others, lab.Rule{Drop: 1}, rng)
		}),
		kind("loss", func(some, others []*lab.Host, rng *rand.Rand) []*lab.Rule {
			return lab.BothWays(some, others, lab.Rule{Drop: 0.02 + 0.4*rng.Float64()})
		}),
		kind("delay", func(some, others []*lab.Host, rng *rand.Rand) []*lab.Rule {
			return lab.BothWays(some, others, lab.Rule{Delay: 5*time.Millisecond + time.Duration(rng.Int64N(int64(700*time.Millisecond)))})
		}),
	}
}

// Isolations returns the faults that cut a node off from the other nodes, the registry and the
// store. Subscribers and pushers can still reach the node. The first fault drops packets, the
// second rejects them with resets, and the third with ICMP errors.
func (n *Network) Isolations() []proof.FaultKind {
	return []proof.FaultKind{
		n.isolateNode("node alone with its subscribers", lab.Rule{Drop: 1}),
		n.isolateNode("node behind a firewall that resets", lab.Rule{Reject: lab.WithReset}),
		n.isolateNode("node behind a firewall that rejects", lab.Rule{Reject: lab.WithICMP}),
	}
}

func (n *Network) isolateNode(name string, template lab.Rule) proof.FaultKind {
	return proof.FaultKind{
		Name: name, MinDuration: minDuration, MaxDuration: maxDuration,
		New: func(t *proof.Topology, rng *rand.Rand) proof.Fault {
			i := slices.Index(n.Nodes, t.Nodes[rng.IntN(len(t.Nodes))])
			rest := append(append(without(n.nodes, i), n.registry...), n.store...)
			return n.newFault(name, lab.BothWays(n.nodes[i:i+1], rest, template))
		},
	}
}

// newFault returns a network fault whose Heal also waits for the store to recover.
func (n *Network) newFault(name string, rules []*lab.Rule) proof.Fault {
	return &networkFault{Fault: n.lab.Fault(name, rules...), n: n}
}

type networkFault struct {
	*lab.Fault
	n *Network
}

// Heal removes the rules and waits for the store to recover. Otherwise the next fault could begin
// during the recovery, and a Redis Cluster keeps its guarantees only with one failure at a time.
func (c *networkFault) Heal(ctx context.Context) error {
	if err := c.Fault.Heal(ctx); err != nil {
		return err
	}
	return c.n.awaitStore(ctx)
}

// awaitStore waits until all servers of the store are ready.
func (n *Network) awaitStore(ctx context.Context) error {
	for _, p := range n.Store {
		if err := p.WaitReady(ctx); err != nil {
			return fmt.Errorf("the store has not recovered: %w", err)
		}
	}
	return nil
}
