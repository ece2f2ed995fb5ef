package node

import (
	"context"
	"runtime"
	"runtime/debug"
	"time"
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
func (n *Node) keepMemory(ctx context.Context) {
	ticker := time.NewTicker(memoryLook)
	defer ticker.Stop()
	last := n.moved()
	given := last
	connections := n.watchConnections()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		connections.look()
		now := n.moved()
		if now-given >= memoryBurst && now-last <= memoryCalm {
			runtime.GC() // a sync.Pool is emptied only by the second collection
			debug.FreeOSMemory()
			given = now
		}
		last = now
	}
}

// moved returns the total number of opened connections plus the total number of closed ones.
func (n *Node) moved() int64 {
	return 2*n.gateway.Stats.Accepted.Load() - int64(n.gateway.Connections())
}
