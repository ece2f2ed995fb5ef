package node

import (
	"context"
	"log/slog"
	"runtime"
	"runtime/debug"
	"time"

	"gopush/internal/gateway"
)

// After a burst of new or closed connections, the node returns unused memory to the operating
// system within 10 s. The Go runtime would keep that memory for minutes.
const (
	memoryLook  = 2 * time.Second
	memoryBurst = 500 // opens and closes since the last release that justify another
	memoryCalm  = 100 // a burst is over at this many opens and closes per memoryLook
)

// keepMemory returns memory to the operating system after bursts, until ctx ends. It also logs when
// the connection limit is reached.
func keepMemory(ctx context.Context, g *gateway.Gateway, s *settings, log *slog.Logger) {
	ticker := time.NewTicker(memoryLook)
	defer ticker.Stop()
	last := moved(g)
	given := last
	connections := watchConnections(g, s, log)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		connections.look()
		now := moved(g)
		if now-given >= memoryBurst && now-last <= memoryCalm {
			runtime.GC() // a sync.Pool is emptied only by the second collection
			debug.FreeOSMemory()
			given = now
		}
		last = now
	}
}

// moved returns the total number of opened connections plus the total number of closed ones.
func moved(g *gateway.Gateway) int64 {
	return 2*g.Stats.Accepted.Load() - int64(g.Connections())
}
