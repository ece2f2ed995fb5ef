package limits

import (
	"os"
	"testing"

	"gopush/internal/testkit"
)

func TestMain(m *testing.M) {
	if addr := os.Getenv(reconnectVariable); addr != "" {
		os.Exit(reconnectMain(addr))
	}
	testkit.MainWithDefaultGC(m)
}
