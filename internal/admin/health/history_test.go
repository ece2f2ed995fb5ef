package health_test

import (
	"math"
	"testing"
	"time"

	"gopush/internal/admin/health"
)

func latencyBounds() []time.Duration {
	return []time.Duration{time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond}
}

// Each step reflects the activity during its interval, even if samples are slightly late. Steps
// that are too old or in the future are unknown.
func TestHistory(t *testing.T) {
	t.Parallel()
	h, start := health.NewHistory(latencyBounds()), time.Unix(1_000_000_020, 0)
	totals := health.Totals{Latencies: make([]int64, 4), Closed: make([]int64, 2)}
	for second := range 2 * 3600 {
		h.Add(start.Add(time.Duration(second)*time.Second+time.Duration(second%7)*10*time.Millisecond), &totals)
		totals.Pushes += 10
		totals.Deliveries += 1000
		totals.Connections = int64(second)
		totals.Latencies[1] += 98
		totals.Latencies[2] += 2
		totals.Closed[1]++
	}
	end := start.Add(2*time.Hour - 5*time.Second)
	for _, tt := range []struct {
		what        string
		from        time.Time
		step, count int
		connections float64
	}{
		{"the last hour", end.Add(-59 * time.Minute), 5, 700, 3659},
		{"all", start, 60, 119, 59},
	} {
		for i, s := range h.Steps(tt.from, tt.step, tt.count) {
			if math.Abs(s.Pushes-10) > 0.2 || math.Abs(s.Deliveries-1000) > 20 || s.Connections < tt.connections+float64(i*tt.step)-2 || s.Connections > tt.connections+float64(i*tt.step)+2 {
				t.Fatalf("%s: step %d is %+v", tt.what, i, s)
			}
			if s.P50 < 0.005 || s.P50 > 0.006 || s.P99 < 0.050 || s.P99 > 0.060 {
				t.Fatalf("%s: step %d has the percentiles %v and %v, want 0.0056 and 0.055", tt.what, i, s.P50, s.P99)
			}
		}
	}
	for _, from := range []time.Time{start.Add(-time.Minute), end.Add(time.Minute), end.Add(-2 * time.Hour)} {
		if s := h.Steps(from, 5, 1)[0]; !math.IsNaN(s.Pushes) || !math.IsNaN(s.Connections) || !math.IsNaN(s.P99) {
			t.Errorf("the step at %v is %+v, want none", from, s)
		}
	}
	if closed := h.Closed(end, end.Add(-15*time.Minute)); closed[0] != 0 || closed[1] < 900 || closed[1] > 1200 {
		t.Errorf("in 15 minutes %v were closed, want none and 900 to 1200", closed)
	}
}

// If the process was suspended, all intervals of that period get the same average value. Setting
// the clock back starts a new history.
func TestHistorySurvivesClockJumps(t *testing.T) {
	t.Parallel()
	h, start := health.NewHistory(latencyBounds()), time.Unix(1_000_000_000, 0)
	h.Add(start, &health.Totals{})
	h.Add(start.Add(20*time.Second), &health.Totals{Pushes: 100})
	for i, s := range h.Steps(start, 5, 4) {
		if s.Pushes != 5 {
			t.Errorf("step %d has %v pushes a second, want 5", i, s.Pushes)
		}
	}
	back := start.Add(-time.Hour)
	h.Add(back, &health.Totals{Pushes: 100})
	h.Add(back.Add(5*time.Second), &health.Totals{Pushes: 150})
	if now, later := h.Steps(back, 5, 1)[0], h.Steps(start, 5, 1)[0]; now.Pushes != 10 || !math.IsNaN(later.Pushes) {
		t.Errorf("after the jump there are %v pushes a second, and %v in the future", now.Pushes, later.Pushes)
	}
}

func TestPercentile(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		counts []int64
		q      float64
		want   float64
	}{
		{[]int64{0, 0, 0, 0}, 0.5, math.NaN()},
		{[]int64{10, 0, 0, 0}, 0.5, 0.0005},
		{[]int64{50, 50, 0, 0}, 0.5, 0.001},
		{[]int64{0, 100, 0, 0}, 0.99, 0.00991},
		// latencies above the last bucket bound are reported as that bound
		{[]int64{0, 0, 0, 5}, 0.5, 0.1},
	} {
		if got := health.Percentile(latencyBounds(), tt.counts, tt.q); math.Abs(got-tt.want) > 1e-9 || math.IsNaN(got) != math.IsNaN(tt.want) {
			t.Errorf("Percentile(%v, %v) = %v, want %v", tt.counts, tt.q, got, tt.want)
		}
	}
}
