package network

import (
	"math/rand/v2"
	"time"

	"gopush/test/proof"
	"gopush/test/proof/lab"
)

// Takeovers returns the faults after which the other nodes must decide whether to take over the
// keys of a node. The node has ended or is frozen, or it is half connected, or it flaps.
func (n *Network) Takeovers() []proof.FaultKind {
	kill := proof.KillNode()
	kill.Weight = 4
	// To the other nodes, a firewall that resets connections looks like a process that has ended.
	reset := lab.Rule{ResetPort: adminPort}
	var (
		cutLinks   = n.halfConnect("one-way cut between node and node", n.oneWayBetweenNodes(lab.Rule{Drop: 1}))
		resetLinks = n.halfConnect("one-way reset between node and node", n.oneWayBetweenNodes(reset))
		resetAll   = n.halfConnect("reset of all links of a node", func(rng *rand.Rand) []*lab.Rule {
			return lab.BothWays(randomHost(n.nodes, rng), n.nodes, reset)
		})
		cutStore = n.halfConnect("one-way cut between node and store", func(rng *rand.Rand) []*lab.Rule {
			return eitherWay(randomHost(n.nodes, rng), n.store, lab.Rule{Drop: 1}, rng)
		})
	)
	resetAll.MaxRingChanges = proof.GuessOnce
	return append(n.Isolations(),
		kill, proof.PauseNode(), proof.RestartNode(), cutLinks, resetLinks, resetAll, cutStore,
		proof.CrashLoop(), proof.Flapping(cutLinks), proof.Flapping(resetLinks), proof.Flapping(resetAll),
	)
}

// halfConnect returns a kind of fault that lasts for several session timeouts, and during which
// keys may move only once.
func (n *Network) halfConnect(name string, rules func(*rand.Rand) []*lab.Rule) proof.FaultKind {
	return proof.FaultKind{
		Name: name, MinDuration: 4 * time.Second, MaxDuration: 10 * time.Second, MaxRingChanges: proof.MoveOnce,
		New: func(_ *proof.Topology, rng *rand.Rand) proof.Fault { return n.newFault(name, rules(rng)) },
	}
}

// oneWayBetweenNodes returns a function that applies the template to the packets between a random
// node and one or both other nodes, in a random direction.
func (n *Network) oneWayBetweenNodes(template lab.Rule) func(*rand.Rand) []*lab.Rule {
	return func(rng *rand.Rand) []*lab.Rule {
		some, others := n.chooseNodes(rng)
		return eitherWay(some, others, template, rng)
	}
}

// eitherWay applies the template to the packets between two groups of hosts, in a random direction.
func eitherWay(some, others []*lab.Host, template lab.Rule, rng *rand.Rand) []*lab.Rule {
	if rng.IntN(2) == 0 {
		some, others = others, some
	}
	return lab.OneWay(some, others, template)
}
