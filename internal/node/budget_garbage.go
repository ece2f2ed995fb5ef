package node

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
	"time"
)

const (
	pressureGCPercent = 30
	pressurePeriod    = 10 * time.Second
)

// garbageLimiter makes the garbage collector run more often while the connections use much of their
// memory. By default, the heap grows to twice its live size. With the replies in progress and the
// rest of the node, that would exceed the planned 2 × max_memory_bytes.
type garbageLimiter struct{ isActive atomic.Bool }

// notePressure lowers GOGC for pressurePeriod, unless the operator has set it lower or to "off". It
// does not block.
func (g *garbageLimiter) notePressure() {
	if g.isActive.Load() || g.isActive.Swap(true) {
		return
	}
	// Changing GOGC waits for a collection in progress.
	go func() {
		current := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		metrics.Read(current)
		usual := int(current[0].Value.Uint64())
		debug.SetGCPercent(min(usual, pressureGCPercent))
		time.AfterFunc(pressurePeriod, func() {
			debug.SetGCPercent(usual)
			g.isActive.Store(false)
		})
	}()
	runtime.Gosched() // A busy event loop would keep that goroutine waiting.
}
