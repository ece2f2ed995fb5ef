//go:build !race

package server

// Race reports whether the tests, and therefore the binaries that Build returns, use the race
// detector.
const Race = false
