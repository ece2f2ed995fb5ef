package proof_test

import (
	"testing"
	"time"

	"gopush/internal/testenv"
	"gopush/test/proof"
)

// Each build violates one guarantee on purpose. The checker must report a violation of that
// guarantee.
func TestBrokenBuildsAreCaught(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	single := func(dir, binary string) (*proof.Topology, error) { return proof.Single(binary, dir) }
	unpowered := func(dir, binary string) (*proof.Topology, error) {
		topology, err := proof.Single(binary, dir)
		if err == nil {
			topology.BreakInside(dir, true)
		}
		return topology, err
	}
	for _, b := range []struct {
		promise  string // value of PROOF_BREAKS
		topology func(dir, binary string) (*proof.Topology, error)
		faults   []proof.Kind
		length   time.Duration  // duration of a run
		breaches []proof.Breach // the checker must find one of these
	}{
		{"once", single, nil, 4 * time.Second, []proof.Breach{proof.Doubled, proof.Disordered}},
		{"gaps", single, nil, 4 * time.Second, []proof.Breach{proof.SilentGap}},
		{"idempotency", single, []proof.Kind{proof.KillNode()}, 4 * time.Second, []proof.Breach{proof.Doubled}},
		{"memory", single, []proof.Kind{proof.RestartNode()}, 4 * time.Second, []proof.Breach{proof.Doubled}},
		{"live", single, nil, 4 * time.Second, []proof.Breach{proof.Deaf}},
		{"sync", unpowered, []proof.Kind{proof.KillNode()}, 4 * time.Second, []proof.Breach{proof.Lost}},
	} {
		t.Run(b.promise, func(t *testing.T) {
			t.Parallel()
			catch(t, b.promise, b.breaches, func(dir, binary string) (proof.Config, error) {
				topology, err := b.topology(dir, binary)
				return proof.Config{Topology: topology, Faults: b.faults, Duration: b.length}, err
			})
		})
	}
}

// catch repeats random runs with a build that breaks the given promise, until the checker finds one
// of the given breaches.
func catch(t *testing.T, promise string, breaches []proof.Breach, setup func(dir, binary string) (proof.Config, error)) {
	t.Helper()
	binary := build(t, true)
	const tries = 16
	for i := range tries {
		cfg, err := setup(keptDir(t), binary)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Topology.Break(promise)
		cfg.Seed, cfg.SettleFor, cfg.Pause = *seed+uint64(i), 5*time.Second, 500*time.Millisecond
		cfg.Load = proof.Load{Keys: 4, Devices: 16, Pace: 15 * time.Millisecond, Visit: 400 * time.Millisecond}
		if report := run(t, cfg); caught(report, breaches) {
			t.Logf("caught by run %d: %v", i+1, report.Breaches)
			return
		}
	}
	t.Errorf("%d runs without %s found none of %q", tries, promise, breaches)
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
