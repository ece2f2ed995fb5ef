package demo

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Latencies are recorded in microseconds, with three significant digits.
const (
	latencyUnit = time.Microsecond
	maxLatency  = time.Hour // longer latencies are recorded as this value
)

// latencies collects durations. It may be used concurrently.
type latencies struct {
	mu        sync.Mutex
	histogram *hdrhistogram.Histogram // guarded by mu
}

func newLatencies() *latencies {
	return &latencies{histogram: hdrhistogram.New(1, int64(maxLatency/latencyUnit), 3)}
}

func (l *latencies) add(d time.Duration) {
	d = min(max(d, latencyUnit), maxLatency)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.histogram.RecordValue(int64(d / latencyUnit)) // cannot fail, because d is within the bounds
}

// Latency summarizes how long messages took.
type Latency struct {
	Count                    int
	P50, P90, P99, P999, Max time.Duration // 0 if Count is 0
}

func (l *latencies) summary() Latency {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := func(percent float64) time.Duration {
		return time.Duration(l.histogram.ValueAtPercentile(percent)) * latencyUnit
	}
	return Latency{
		Count: int(l.histogram.TotalCount()),
		P50:   at(50), P90: at(90), P99: at(99), P999: at(99.9),
		Max: time.Duration(l.histogram.Max()) * latencyUnit,
	}
}

// pushTimes records when each line was pushed to each room. Pushers write it, and clients read it.
type pushTimes struct {
	start time.Time        // origin of all times; never changed
	at    [][]atomic.Int64 // start of each push in nanoseconds since start, by room and line
}

func newPushTimes(rooms, lines int) *pushTimes {
	t := &pushTimes{start: time.Now(), at: make([][]atomic.Int64, rooms)}
	for room := range t.at {
		t.at[room] = make([]atomic.Int64, lines)
	}
	return t
}

func (t *pushTimes) now() time.Duration { return time.Since(t.start) }

func (t *pushTimes) record(room, line int) { t.at[room][line].Store(int64(t.now())) }

func (t *pushTimes) pushedAt(room, line int) time.Duration {
	return time.Duration(t.at[room][line].Load())
}
