package node

import (
	"runtime/debug"
	"testing"

	"gopush/internal/config"
)

// This test is not parallel, because it changes the memory limit of the process.
func TestDefaultConnectionLimitFitsTheMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(60 << 20))
	possible := possibleConnections(0)
	for _, c := range []struct {
		domain        string
		setting, want int
	}{
		{"", 0, min(6144, possible)},
		{"push.example.com", 0, min(2560, possible)},
		{"push.example.com", 9000, 9000},
	} {
		cfg := config.Default()
		cfg.Public[0].ACME, cfg.MaxConnections = c.domain, c.setting
		if got := newGatewayLimits(&cfg, newNamespaces(&cfg)).MaxConnections; got != c.want {
			t.Errorf("with the domain %q and max_connections = %d, the limit is %d, want %d", c.domain, c.setting, got, c.want)
		}
	}
}

func TestSmallContainerLeavesRoomForTheEmbeddedStore(t *testing.T) {
	t.Parallel()
	for total, want := range map[int64]int64{64: 8, 128: 32, 192: 96} {
		if got := memoryBesideStore(total<<20) >> 20; got != want {
			t.Errorf("of %d MiB, connections get %d, want %d", total, got, want)
		}
	}
}
