package proof_test

import (
	"testing"
	"time"

	"gopush/internal/testenv"
	"gopush/test/proof"
)

// Each build that breaks one promise on purpose is caught, by a breach of that promise.
func TestBrokenBuildsAreCaught(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	testenv.Program(t, "redis-server")
	single := func(dir, binary string) (*proof.Topology, error) { return proof.Single(binary, dir) }
	unpowered := func(dir, binary string) (*proof.Topology, error) {
		topology, err := proof.Single(binary, dir)
		if err == nil {
			topology.BreakInside(dir, true)
		}
		return topology, err
	}
	cluster := func(dir, binary string) (*proof.Topology, error) { return proof.Cluster(binary, dir, "static") }
	for _, b := range []struct {
		promise  string // PROOF_BREAKS
		topology func(dir, binary string) (*proof.Topology, error)
		faults   []proof.Kind
		length   time.Duration  // of a run
		breaches []proof.Breach // one of them
	}{
		{"once", single, nil, 4 * time.Second, []proof.Breach{proof.Doubled, proof.Disordered}},
		{"gaps", single, nil, 4 * time.Second, []proof.Breach{proof.SilentGap}},
		{"idempotency", single, []proof.Kind{proof.KillNode()}, 4 * time.Second, []proof.Breach{proof.Doubled}},
		{"memory", single, []proof.Kind{proof.RestartNode()}, 4 * time.Second, []proof.Breach{proof.Doubled}},
		{"live", single, nil, 4 * time.Second, []proof.Breach{proof.Deaf}},
		{"order", cluster, []proof.Kind{haltPastItsSession()}, 8 * time.Second, []proof.Breach{proof.SilentGap, proof.Lost, proof.Doubled, proof.Disordered}},
		{"sync", unpowered, []proof.Kind{proof.KillNode()}, 4 * time.Second, []proof.Breach{proof.Lost}},
	} {
		t.Run(b.promise, func(t *testing.T) {
			t.Parallel()
			binary := build(t, "proof")
			const tries = 16
			load := proof.Load{Keys: 4, Devices: 16, Pace: 15 * time.Millisecond, Visit: 400 * time.Millisecond}
			for i := range tries {
				topology, err := b.topology(keptDir(t), binary)
				if err != nil {
					t.Fatal(err)
				}
				topology.Break(b.promise)
				cfg := proof.Config{
					Seed: *seed + uint64(i), Topology: topology, Load: load, Faults: b.faults,
					Duration: b.length, SettleFor: 5 * time.Second, Pause: 500 * time.Millisecond,
				}
				if report := run(t, cfg); caught(report, b.breaches) {
					t.Logf("caught by run %d: %v", i+1, report.Breaches)
					return
				}
			}
			t.Errorf("%d runs without %s found none of %q", tries, b.promise, b.breaches)
		})
	}
}

// caught reports whether a report has one of breaches.
func caught(report *proof.Report, breaches []proof.Breach) bool {
	for _, b := range breaches {
		if report.Breaches[b] > 0 {
			return true
		}
	}
	return false
}

// haltPastItsSession has a node stand still until others own its keys.
func haltPastItsSession() proof.Kind {
	halt := proof.HaltNode()
	halt.Shortest, halt.Longest = 2500*time.Millisecond, 4*time.Second
	return halt
}
