package node

import (
	"runtime/debug"
	"testing"

	"gopush/internal/config"
)

// This test is not parallel, because it changes the memory limit of the process.
func TestDefaultConnectionLimitFitsTheMemory(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "60MiB") // The runtime reads the variable only at its start.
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

	// A busy node was measured with 109 MiB for 2,730 TLS clients, and with 187 MiB for 10,900. The
	// kernel adds 4 KiB for each, and needs room for the program's code and for unread output.
	const fixed, each, reserve = 83 << 20, 14 << 10, 16 << 20
	for _, total := range []int64{128 << 20, 192 << 20, 256 << 20} {
		n := connectionsBesideStore(total, true)
		if used := fixed + n*each; used > total-reserve || used < total*3/4 {
			t.Errorf("the %d clients that %d MiB admit need %d MiB", n, total>>20, used>>20)
		}
	}

	if n := connectionsBesideStore(64<<20, false); n < 1000 {
		t.Errorf("64 MiB admit only %d clients without TLS", n)
	}
}
