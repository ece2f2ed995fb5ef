package proof_test

import (
	"slices"
	"strings"
	"testing"

	"gopush/internal/testkit/server"
	"gopush/internal/testkit/testenv"
	"gopush/test/proof"
)

func TestScenariosLeaveNoUnreportedGap(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, scenario := range append(proof.AllScenarios(), proof.Restore(), proof.RestoreWithoutKey()) {
		t.Run(scenario.Name, func(t *testing.T) {
			t.Parallel()
			if report := runScenario(t, binaryUnderTest(t, false), scenario); report.HasViolations() {
				t.Error(report)
			}
		})
	}
}

// Version 0.2.0 has known bugs that leave gaps unreported. The checker must
// find each bug in every client that the bug affects.
func TestCheckerFindsKnownUnreportedGaps(t *testing.T) {
	testenv.Repetition(t)
	t.Parallel()
	binary := server.Release(t, "0.2.0")
	for _, test := range []struct {
		fault    string
		scenario proof.Scenario
		clients  []string
	}{
		{"only the first gap of a catch-up is reported", proof.SecondGap(), []string{
			"Centrifuge JSON subscribe", "Centrifuge protobuf subscribe",
			"Centrifuge JSON token", "Centrifuge protobuf token",
		}},
		{"error 112 is not sent at position 0", proof.EmptyKeyTrimmed(), []string{
			"Centrifuge JSON getState", "Centrifuge protobuf getState",
		}},
		{"the first event has no data", proof.EmptyKey(), []string{"EventSource"}},
	} {
		t.Run(test.fault, func(t *testing.T) {
			t.Parallel()
			report := runScenario(t, binary, test.scenario)
			for _, client := range test.clients {
				found := func(f proof.Finding) bool {
					return f.Violation == proof.UnreportedGap && strings.Contains(f.Text, "("+client+" of ")
				}
				if !slices.ContainsFunc(report.Findings, found) {
					t.Errorf("no unreported gap was found for the client %q in this run:\n%v", client, report)
				}
			}
		})
	}
}

// runScenario plays a scenario on a new node with the embedded store.
func runScenario(t *testing.T, binary string, scenario proof.Scenario) *proof.Report {
	t.Helper()
	testenv.Linux(t, "a loopback address for each node")
	topology, err := proof.NewSingleNode(binary, dirKeptOnFailure(t))
	if err != nil {
		t.Fatal(err)
	}
	report, err := proof.RunScenario(t.Context(), topology, scenario)
	if err != nil {
		t.Fatal(err)
	}
	return report
}
