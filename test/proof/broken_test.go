package proof_test

import (
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
	"gopush/test/proof"
)

// Each build violates one guarantee on purpose. The checker must report a violation of that
// guarantee.
func TestBrokenBuildsAreCaught(t *testing.T) {
	t.Parallel()
	testenv.Slow(t)
	single := func(dir, binary string) (*proof.Topology, error) { return proof.NewSingleNode(binary, dir) }
	withPowerLoss := func(dir, binary string) (*proof.Topology, error) {
		topology, err := proof.NewSingleNode(binary, dir)
		if err == nil {
			topology.EnableFaultInjection(dir, true)
		}
		return topology, err
	}
	for _, b := range []struct {
		promise  string // value of PROOF_BREAKS
		topology func(dir, binary string) (*proof.Topology, error)
		faults   []proof.FaultKind
		length   time.Duration     // duration of a run
		breaches []proof.Violation // the checker must find at least one of these violations
	}{
		{"once", single, nil, 4 * time.Second, []proof.Violation{proof.Duplicated, proof.Reordered}},
		{"gaps", single, nil, 4 * time.Second, []proof.Violation{proof.UnreportedGap}},
		{"idempotency", single, []proof.FaultKind{proof.KillNode()}, 4 * time.Second, []proof.Violation{proof.Duplicated}},
		{"memory", single, []proof.FaultKind{proof.RestartNode()}, 4 * time.Second, []proof.Violation{proof.Duplicated}},
		{"live", single, nil, 4 * time.Second, []proof.Violation{proof.NotReceiving}},
		{"sync", withPowerLoss, []proof.FaultKind{proof.KillNode()}, 4 * time.Second, []proof.Violation{proof.Lost}},
		{"wake", single, []proof.FaultKind{proof.KillNode()}, 3 * time.Second, []proof.Violation{proof.LostWakeUp}},
	} {
		t.Run(b.promise, func(t *testing.T) {
			t.Parallel()
			expectCaught(t, b.promise, b.breaches, func(dir, binary string) (proof.Config, error) {
				topology, err := b.topology(dir, binary)
				return proof.Config{Topology: topology, Faults: b.faults, Duration: b.length, WakeUps: b.promise == "wake"}, err
			})
		})
	}
}

// expectCaught repeats random runs with a build that breaks the given guarantee, until the checker
// finds one of the given violations.
func expectCaught(t *testing.T, guarantee string, violations []proof.Violation, setup func(dir, binary string) (proof.Config, error)) {
	t.Helper()
	binary := binaryUnderTest(t, true)
	const tries = 16
	for i := range tries {
		cfg, err := setup(dirKeptOnFailure(t), binary)
		if err != nil {
			t.Fatal(err)
		}
		cfg.Topology.BreakGuarantee(guarantee)
		// Later runs are longer, because on a busy machine a single restart can fill a short run.
		cfg.Duration += cfg.Duration * time.Duration(i) / 2
		cfg.Seed, cfg.SettleTimeout, cfg.FaultInterval = *seed+uint64(i), 5*time.Second, 500*time.Millisecond
		cfg.Load = proof.Load{Keys: 4, Subscribers: 8, MaxPushInterval: 15 * time.Millisecond, ConnectionTime: 400 * time.Millisecond}
		if report := run(t, cfg); hasAnyViolation(report, violations) {
			t.Logf("caught by run %d: %v", i+1, report.Violations)
			return
		}
	}
	t.Errorf("%d runs without %s found none of %q", tries, guarantee, violations)
}

// hasAnyViolation reports whether the report contains any of the given violations.
func hasAnyViolation(report *proof.Report, violations []proof.Violation) bool {
	for _, b := range violations {
		if report.Violations[b] > 0 {
			return true
		}
	}
	return false
}
