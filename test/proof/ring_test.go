package proof

import "testing"

func TestKeysMayMoveOnlyAsOftenAsOneFaultJustifies(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name   string
		faults []faultRecord
		want   int
	}{
		{"within the limit", []faultRecord{{from: 1, to: 5, ringChanges: 1, maxRingChanges: MoveOnce}}, 0},
		{"back and forth", []faultRecord{{from: 1, to: 5, ringChanges: 2, maxRingChanges: MoveOnce}, {from: 6, to: 7}}, 1},
		{"during another fault", []faultRecord{{from: 1, to: 5, ringChanges: 2, maxRingChanges: MoveOnce}, {from: 4, to: 7}}, 0},
	} {
		report := newReport()
		(&Ledger{faults: test.faults}).checkRingChanges(report)
		if got := report.Violations[Unstable]; got != test.want {
			t.Errorf("%s: the checker found %d violations, want %d", test.name, got, test.want)
		}
	}
}
