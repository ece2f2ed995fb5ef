package proof_test

import (
	"testing"

	"gopush/internal/testkit/testenv"
	"gopush/test/proof"
)

// The broken build takes every hole that ends with a replaced message for harmless.
func TestLossThatReplacingHidesIsCaught(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	binary := binaryUnderTest(t, true)
	if report := runScenario(t, binary, proof.LossBeforeReplaced()); report.HasViolations() {
		t.Error(report)
	}
	topology, err := proof.NewSingleNode(binary, dirKeptOnFailure(t))
	if err != nil {
		t.Fatal(err)
	}
	topology.BreakGuarantee("replace")
	report, err := proof.RunScenario(t.Context(), topology, proof.LossBeforeReplaced())
	if err != nil || report.Violations[proof.UnreportedGap] == 0 {
		t.Errorf("the broken build has the result %v, %v; want an unreported gap", report, err)
	}
}
