package node

import (
	"context"
	"log/slog"
	"runtime"
	"runtime/debug"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/gateway"
)

// After a burst of new or closed connections, the node returns unused memory to the operating
// system within 10 s. The Go runtime would keep that memory for minutes.
const (
	memoryCheckInterval = 2 * time.Second
	// releaseAfterConnections is how many connections must have been opened or closed before memory
	// is returned to the operating system again.
	releaseAfterConnections = 500
	// A burst is over when at most calmChurn connections are opened or closed per
	// memoryCheckInterval.
	calmChurn = 100
)

// watchMemory returns memory to the operating system after bursts, until ctx ends. It also logs
// when the connection limit is reached.
func (p Program) watchMemory(ctx context.Context, g *gateway.Gateway, s *settings, log *slog.Logger) {
	last := connectionChurn(g)
	atLastRelease := last
	connections := newConnectionLimitWatch(g, s, log)
	for range sleep.Ticks(ctx, memoryCheckInterval) {
		connections.check()
		now := connectionChurn(g)
		if p.FreesMemory && now-atLastRelease >= releaseAfterConnections && now-last <= calmChurn {
			// Collect garbage twice (FreeOSMemory collects, too), because only the second
			// collection empties a sync.Pool.
			runtime.GC()
			debug.FreeOSMemory()
			atLastRelease = now
		}
		last = now
	}
}

// connectionChurn returns the total number of opened connections plus the total number of closed
// ones.
func connectionChurn(g *gateway.Gateway) int64 {
	return 2*g.Stats.Accepted.Load() - int64(g.Connections())
}
