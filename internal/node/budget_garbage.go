package node

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// garbageTuner changes GOGC for a short time, in two situations. By default, the heap grows to twice
// its live size.
//
//   - While the connections use much of their memory, that is too much. With the replies in progress
//     and the rest of the node, it would exceed the planned 2 × max_memory_bytes.
//   - While large messages pass through a node with a small heap, it is too little. The collector
//     would run after every few megabytes, and take a quarter of the CPU time.
type garbageTuner struct {
	usual    int   // GOGC at the start; -1 means "off"
	headroom int64 // bytes of garbage that large messages may leave between two collections

	hasPressure, hasLargeMessages atomic.Bool
	mu                            sync.Mutex // orders the changes of GOGC
}

const (
	pressureGCPercent = 30
	pressurePeriod    = 10 * time.Second

	// The headroom is 1/headroomDivisor of max_memory_bytes, and at most maxHeadroom.
	headroomDivisor, maxHeadroom = 16, 32 << 20
	// largeMessagesPeriod is short, because the live heap may grow meanwhile.
	largeMessagesPeriod = time.Second
	// minHeap is the heap size below which the runtime does not collect with GOGC=100.
	minHeap = 4 << 20
)

// newGarbageTuner returns a tuner for the given value of max_memory_bytes. It never raises a GOGC
// that the operator has set.
func newGarbageTuner(maxMemory int64) *garbageTuner {
	g := &garbageTuner{usual: int(readRuntimeMetric("/gc/gogc:percent"))}
	if os.Getenv("GOGC") == "" {
		g.headroom = min(maxMemory/headroomDivisor, maxHeadroom)
	}
	return g
}

func readRuntimeMetric(name string) int64 {
	samples := []metrics.Sample{{Name: name}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64())
}

func (g *garbageTuner) notePressure() { g.setFor(&g.hasPressure, pressurePeriod) }

func (g *garbageTuner) noteLargeMessages() { g.setFor(&g.hasLargeMessages, largeMessagesPeriod) }

// setFor sets one of the tuner's flags for a period, unless it is set already. It does not block.
func (g *garbageTuner) setFor(flag *atomic.Bool, period time.Duration) {
	if flag.Load() || flag.Swap(true) {
		return
	}
	// Changing GOGC waits for a collection in progress.
	go func() {
		g.apply()
		time.AfterFunc(period, func() {
			flag.Store(false)
			g.apply()
		})
	}()
	runtime.Gosched() // A busy event loop would keep that goroutine waiting.
}

func (g *garbageTuner) apply() {
	g.mu.Lock()
	defer g.mu.Unlock()
	debug.SetGCPercent(g.percent(readRuntimeMetric("/gc/heap/live:bytes")))
}

// percent returns the value of GOGC for a live heap of the given bytes.
func (g *garbageTuner) percent(live int64) int {
	switch {
	case g.hasPressure.Load():
		return min(g.usual, pressureGCPercent)
	case g.hasLargeMessages.Load() && g.headroom > 0:
		return max(g.usual, int(100*g.headroom/max(live, minHeap)))
	}
	return g.usual
}
