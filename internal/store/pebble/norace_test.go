//go:build !race

package pebble_test

import "testing"

const (
	defaultLosses = 200
	lossesInARow  = 20
	groupCrashes  = 30
	faultGrowth   = 10 // After operation n, the next one to fail is n + 1 + n*faultGrowth/100.
)

func skipWithRaceDetector(*testing.T) {}
