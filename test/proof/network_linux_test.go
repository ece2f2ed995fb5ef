package proof_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/server"
	"gopush/test/proof"
	"gopush/test/proof/lab"
	"gopush/test/proof/network"
)

// networks returns the runs that use a lab and inject network faults.
func networks() (all []trial) {
	for _, n := range []struct {
		name   string
		long   bool
		setup  network.Setup
		faults func(n *network.Network) []proof.Kind
	}{
		{"network, etcd", false, network.Setup{Registry: network.Etcd}, anything},
		{"network, ZooKeeper", true, network.Setup{Registry: network.ZooKeeper}, anything},
		{"network, static", true, network.Setup{}, anything},
		{"network, Redis Cluster that waits", false, network.Setup{Registry: network.Etcd, Shards: 3, Replicas: 1, Wait: 1}, (*network.Network).Failovers},
		{"network, Redis Cluster that does not wait", true, network.Setup{Registry: network.Etcd, Shards: 3, Replicas: 1}, (*network.Network).Failovers},
	} {
		all = append(all, trial{name: n.name, long: n.long, needs: lab.Missing(), start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			n.setup.Binary, n.setup.Dir = binary, dir
			made, err := network.New(n.setup)
			if err != nil {
				return proof.Config{}, err
			}
			return proof.Config{Topology: made.Topology, Faults: n.faults(made)}, nil
		}})
	}
	return append(all, manyKeys()...)
}

// manyKeys returns the runs that have a delayed store and more keys than the nodes remember.
func manyKeys() (all []trial) {
	const ms = time.Millisecond
	for _, n := range []struct {
		name    string
		isMixed bool
		setup   network.Setup
	}{
		{"one Redis", false, network.Setup{StoreDelay: 5 * ms}},
		{"Sentinel", false, network.Setup{StoreDelay: 2 * ms, Sentinels: 3, Replicas: 1, Wait: 1}},
		{"Redis Cluster", false, network.Setup{StoreDelay: ms, Registry: network.Etcd, Shards: 3, Replicas: 1, Wait: 1}},
		{"two versions", true, network.Setup{StoreDelay: ms, Registry: network.Etcd}},
	} {
		start := func(t *testing.T, binary, dir string) (proof.Config, error) {
			n.setup.Binary, n.setup.Dir = binary, dir
			if n.isMixed {
				n.setup.Released = server.Released(t)
			}
			made, err := network.New(n.setup)
			if err != nil {
				return proof.Config{}, err
			}
			made.Name += ", many keys"
			// With the build tag "proof", a node remembers only 256 keys without subscribers.
			// The pauses between faults are long, because most pushers wait during a fault.
			load := proof.Load{RareKeys: 4000, Devices: 6, Pushers: 1}
			return proof.Config{Topology: made.Topology, Load: load, Pause: 3 * time.Second, Faults: ownerFaults(made)}, nil
		}
		all = append(all, trial{
			name: "many keys, " + n.name, withFaults: true, long: len(all) > 0, brief: true,
			scenarioEvery: 20 * time.Second, needs: lab.Missing(), start: start,
		})
	}
	return all
}

// ownerFaults returns the faults that move keys to other nodes or leave the outcome of an append
// unknown.
func ownerFaults(n *network.Network) []proof.Kind {
	kinds := []proof.Kind{proof.KillNode(), proof.HaltNode(), proof.RestartNode()}
	if failovers := n.Failovers(); len(failovers) > 0 {
		return append(kinds, failovers...)
	}
	kinds = append(kinds, proof.KillStore(), proof.HaltStore())
	return append(kinds, slices.DeleteFunc(n.Kinds(), func(k proof.Kind) bool {
		return strings.HasSuffix(k.Name, "and devices") || strings.HasSuffix(k.Name, "and pushers")
	})...)
}

// anything returns the network faults together with faults of the processes.
func anything(n *network.Network) []proof.Kind {
	kinds := append(n.Kinds(), proof.KillNode(), proof.HaltNode(), proof.KillStore())
	if len(n.Registry) > 0 {
		kinds = append(kinds, proof.KillRegistry())
	}
	return kinds
}
