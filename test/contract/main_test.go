package contract

import (
	"runtime/debug"
	"testing"

	"gopush/internal/testkit"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // The test has little live data, and would collect very often.
	testkit.Main(m)
}
