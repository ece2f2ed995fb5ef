package proof_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof"
	"gopush/test/proof/lab"
	"gopush/test/proof/network"
)

// networkCases returns the runs that use a lab and inject network faults.
func networkCases() (all []testCase) {
	for _, n := range []struct {
		name   string
		long   bool
		setup  network.Setup
		faults func(n *network.Network) []proof.FaultKind
	}{
		{"network, etcd", false, network.Setup{Registry: network.Etcd}, allFaults},
		{"network, ZooKeeper", true, network.Setup{Registry: network.ZooKeeper}, allFaults},
		{"network, static", true, network.Setup{}, allFaults},
		{"network, Redis Cluster that waits", false, network.Setup{Registry: network.Etcd, Shards: 3, Replicas: 1, WaitReplicas: 1}, (*network.Network).Failovers},
		{"network, Redis Cluster that does not wait", true, network.Setup{Registry: network.Etcd, Shards: 3, Replicas: 1}, (*network.Network).Failovers},
		{"network, Sentinel that does not wait", true, network.Setup{Registry: network.Store, Sentinels: 3, Replicas: 1}, (*network.Network).Failovers},
	} {
		mayLose := n.setup.WaitReplicas < n.setup.Replicas
		all = append(all, testCase{name: n.name, long: n.long, restores: mayLose, unavailable: lab.CheckPrerequisites(), start: func(_ *testing.T, binary, dir string) (proof.Config, error) {
			n.setup.Binary, n.setup.Dir = binary, dir
			cluster, err := network.New(n.setup)
			if err != nil {
				return proof.Config{}, err
			}
			cfg := proof.Config{Topology: cluster.Topology, Faults: n.faults(cluster), WakeUps: !mayLose}
			if mayLose {
				cfg.FaultInterval = 6 * time.Second // Only the messages between the faults must survive.
			}
			return cfg, nil
		}})
	}
	return slices.Concat(all, manyKeysCases(), takeoverCases(), firewallCases(), longPartitionCases())
}

// longPartitionCases returns the runs in which a node is cut off for a minute.
func longPartitionCases() []testCase {
	all := []testCase{
		longFaultCase("postgres", startWithFirewalls("postgres")),
		longFaultCase("etcd", func(_ *testing.T, binary, dir string) (proof.Config, error) {
			cluster, err := network.New(network.Setup{Binary: binary, Dir: dir, Registry: network.Etcd})
			if err != nil {
				return proof.Config{}, err
			}
			return proof.Config{Topology: cluster.Topology, Faults: ownerFaults(cluster)}, nil
		}),
	}
	for i := range all {
		all[i].unavailable = lab.CheckPrerequisites()
	}
	return all
}

// firewallCases returns the runs that end the access of users while a node is cut off.
func firewallCases() (all []testCase) {
	for _, store := range []string{"Redis", "postgres"} {
		all = append(all, testCase{
			name: "end of access, " + store + ", firewalls", long: true, unavailable: lab.CheckPrerequisites(), start: endAccess(startWithFirewalls(store)),
		})
	}
	return all
}

func startWithFirewalls(store string) startFunc {
	return func(t *testing.T, binary, dir string) (proof.Config, error) {
		if store == "postgres" {
			server.NeedPostgres(t)
		} else {
			testenv.Program(t, "redis-server")
		}
		cluster, err := network.New(network.Setup{Binary: binary, Dir: dir, Registry: network.Store, Postgres: store == "postgres"})
		if err != nil {
			return proof.Config{}, err
		}
		faults := cluster.Isolations()
		for i := range faults {
			// A node is reported as missing until its lease must have ended.
			faults[i].MinDuration, faults[i].MaxDuration = time.Second, 18*time.Second
		}
		return proof.Config{Topology: cluster.Topology, Faults: faults}, nil
	}
}

// In version 0.4.0, a node whose connections are all rejected stays ready and keeps its clients.
func TestCheckerFindsKnownBugOfRejectedNode(t *testing.T) {
	testenv.Repetition(t)
	testenv.Need(t, "root and network namespaces", lab.CheckPrerequisites)
	t.Parallel()
	binary := server.Release(t, "0.4.0")
	want := []proof.Finding{{Violation: proof.Withheld, Text: `at n3.*/readyz answers 200`}}
	expectFindings(t, want, func(try time.Duration) proof.Config {
		cfg := mustStart(t, endAccess(startWithFirewalls("Redis"), proof.Removal), binary)
		setSingleFault(&cfg, cfg.Faults[1], 2, try*20*time.Second)
		return cfg
	})
}

// takeoverCases returns the runs in which nodes crash, flap or are half connected, while the store
// keeps running.
func takeoverCases() (all []testCase) {
	for _, store := range []string{"Redis", "postgres"} {
		start := func(t *testing.T, binary, dir string) (proof.Config, error) {
			setup := network.Setup{Binary: binary, Dir: dir, Registry: network.Store, Postgres: store == "postgres"}
			setup.Flags = []string{"--log-level", "info"} // The log then explains each change of the ring.
			if setup.Postgres {
				server.NeedPostgres(t)
			}
			cluster, err := network.New(setup)
			if err != nil {
				return proof.Config{}, err
			}
			cluster.Name += ", takeovers"
			return proof.Config{
				Topology: cluster.Topology, Load: proof.Load{Subscribers: 6, Pushers: 1}, WakeUps: true,
				FaultInterval: 2 * time.Second, Faults: cluster.Takeovers(),
			}, nil
		}
		tc := testCase{name: "takeovers, " + store + ", one version", long: true, scenarioInterval: 30 * time.Second, unavailable: lab.CheckPrerequisites(), start: start}
		all = append(all, tc)
		tc.name, tc.start = "takeovers, "+store+", two versions", mixVersions(start)
		all = append(all, tc)
	}
	return all
}

// manyKeysCases returns the runs that have a delayed store and more keys than the nodes keep in
// memory.
func manyKeysCases() (all []testCase) {
	const ms = time.Millisecond
	for _, n := range []struct {
		name    string
		isMixed bool
		setup   network.Setup
	}{
		{"one Redis", false, network.Setup{StoreDelay: 5 * ms}},
		{"Sentinel", false, network.Setup{StoreDelay: 2 * ms, Sentinels: 3, Replicas: 1, WaitReplicas: 1}},
		{"Redis Cluster", false, network.Setup{StoreDelay: ms, Registry: network.Etcd, Shards: 3, Replicas: 1, WaitReplicas: 1}},
		{"two versions", true, network.Setup{StoreDelay: ms, Registry: network.Etcd}},
	} {
		start := func(t *testing.T, binary, dir string) (proof.Config, error) {
			n.setup.Binary, n.setup.Dir = binary, dir
			cluster, err := network.New(n.setup)
			if err == nil && n.isMixed {
				err = cluster.MixVersions(server.Released(t))
			}
			if err != nil {
				return proof.Config{}, err
			}
			cluster.Name += ", many keys"
			// With the build tag "proof", a node keeps only 256 keys without subscribers in memory.
			// The pauses between faults are long, so that there is time to push: most pushers are
			// blocked during a fault.
			load := proof.Load{ColdKeys: 4000, Subscribers: 6, Pushers: 1}
			return proof.Config{Topology: cluster.Topology, Load: load, FaultInterval: 3 * time.Second, Faults: ownerFaults(cluster)}, nil
		}
		all = append(all, testCase{
			name: "many keys, " + n.name, withFaults: true, long: len(all) > 0,
			scenarioInterval: 20 * time.Second, unavailable: lab.CheckPrerequisites(), start: start,
		})
	}
	return all
}

// ownerFaults returns the faults that move keys to other nodes or leave the outcome of an append
// unknown.
func ownerFaults(n *network.Network) []proof.FaultKind {
	kinds := []proof.FaultKind{proof.KillNode(), proof.PauseNode(), proof.RestartNode()}
	if failovers := n.Failovers(); len(failovers) > 0 {
		return append(kinds, failovers...)
	}
	kinds = append(kinds, proof.KillStore(), proof.PauseStore())
	return append(kinds, slices.DeleteFunc(n.Kinds(), func(k proof.FaultKind) bool {
		return strings.HasSuffix(k.Name, "and subscribers") || strings.HasSuffix(k.Name, "and pushers")
	})...)
}

// allFaults returns the network faults together with faults of the processes.
func allFaults(n *network.Network) []proof.FaultKind {
	kinds := append(n.Kinds(), proof.KillNode(), proof.PauseNode(), proof.KillStore())
	if len(n.Registry) > 0 {
		kinds = append(kinds, proof.KillRegistry())
	}
	return kinds
}
