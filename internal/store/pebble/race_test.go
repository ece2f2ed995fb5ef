//go:build race

package pebble_test

import "testing"

// With the race detector, the tests of power failures and disk errors take ten times as long, and a
// few rounds are enough to find a race. The full number of rounds runs in make test-all, without
// the race detector.
const (
	defaultLosses = 4
	lossesInARow  = 4
	groupCrashes  = 8
	faultGrowth   = 900
)

// skipWithRaceDetector skips the calling test. It is for tests that gain nothing from the race
// detector, because they have only one goroutine or measure the heap.
func skipWithRaceDetector(t *testing.T) {
	t.Helper()
	t.Skip("make test-all runs it without the race detector")
}
