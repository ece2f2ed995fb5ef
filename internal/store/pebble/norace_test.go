//go:build !race

package pebble_test

import "testing"

const (
	defaultLosses = 200
	lossesInARow  = 20
	cursorCrashes = 30
	faultGrowth   = 10 // after operation n, fail operation n + 1 + this percentage of n
)

func skipWithRaceDetector(*testing.T) {}
