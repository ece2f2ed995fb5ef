package health

import (
	"math"
	"slices"
	"sync"
	"time"
)

// Totals holds a node's counters since its start, and its current number of connections.
type Totals struct {
	Pushes, Deliveries, Connections int64
	Latencies                       []int64 // histogram of the measured delivery latencies
	Closed                          []int64 // closed connections, by reason
}

// Step is a node's activity during one interval. Unknown values are NaN.
type Step struct {
	Pushes, Deliveries float64 // average number per second
	Connections        float64 // open connections at the end of the interval
	// delivery latency percentiles in seconds; NaN if nothing was delivered
	P50, P99 float64
}

// History keeps the last hour in steps of 5 seconds, and the last day in steps of a minute, in less
// than 40 KiB. It is safe for concurrent use.
type History struct {
	bounds []time.Duration // upper bounds of the buckets of Totals.Latencies

	mu                               sync.Mutex // guards all fields below
	hour, day                        stepRing
	closedPerHour, closedPer5Minutes closeRing
}

// NewHistory returns an empty history. The parameter "bounds" holds the upper bound of each bucket
// of the histogram Totals.Latencies, except for the last bucket, which is unbounded.
func NewHistory(bounds []time.Duration) *History {
	return &History{
		bounds: bounds,
		hour:   stepRing{interval: 5, steps: make([]packedStep, 720)}, day: stepRing{interval: 60, steps: make([]packedStep, 1440)},
		closedPer5Minutes: closeRing{interval: 300, steps: make([][]uint32, 12)}, closedPerHour: closeRing{interval: 3600, steps: make([][]uint32, 24)},
	}
}

// StepSeconds returns the time between two data points, in seconds, for a chart that covers the
// given number of minutes.
func StepSeconds(minutes int) int {
	if minutes <= 60 {
		return 5
	}
	return 60
}

// Add records the current totals. Call it about once per second.
func (h *History) Add(now time.Time, t *Totals) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hour.add(now, t, h.bounds)
	h.day.add(now, t, h.bounds)
	h.closedPer5Minutes.add(now, t.Closed)
	h.closedPerHour.add(now, t.Closed)
}

// Steps returns the node's activity in consecutive intervals. The argument "from" is the start
// time, and the argument "count" is the number of intervals. The argument "step" is their length in
// seconds, and must be a result of StepSeconds.
func (h *History) Steps(from time.Time, step, count int) []Step {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.hour
	if step != int(s.interval) {
		s = &h.day
	}
	all := make([]Step, count)
	for i := range all {
		all[i] = s.at(from.Unix()/s.interval + int64(i))
	}
	return all
}

// Closed returns how many connections were closed since the given time, by reason. Counts are kept
// in intervals, so the result may include up to 5 minutes before that time, or up to an hour if
// that time is more than an hour ago.
func (h *History) Closed(now, since time.Time) []int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if now.Sub(since) <= time.Hour {
		return h.closedPer5Minutes.sumSince(since)
	}
	return h.closedPerHour.sumSince(since)
}

// Percentile returns the q-quantile of a latency histogram, in seconds. It returns NaN if the
// histogram is empty.
func Percentile(bounds []time.Duration, counts []int64, q float64) float64 {
	all := int64(0)
	for _, n := range counts {
		all += n
	}
	if all == 0 {
		return math.NaN()
	}
	left, low := q*float64(all), time.Duration(0)
	for i, high := range bounds {
		if n := float64(counts[i]); n > 0 && left <= n {
			return (low + time.Duration(left/n*float64(high-low))).Seconds()
		}
		left -= float64(counts[i])
		low = high
	}
	return low.Seconds()
}

// Increase returns the element-wise difference now[i] - before[i] between two readings of the same
// counters. Elements that the earlier reading lacks count as 0.
func Increase(now, before []int64) []int64 {
	all := slices.Clone(now)
	for i := range min(len(all), len(before)) {
		all[i] -= before[i]
	}
	return all
}
