package admin

import (
	"context"
	"math"
	"slices"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/gateway"
)

// Monitor reports the state of this node's components.
type Monitor interface {
	// Status returns the node's address, state, version, start time and share of the keys.
	Status() NodeStatus

	// Dependencies returns the state of the disk or the servers that the node depends on.
	Dependencies() []Dependency

	// Metrics returns the metrics that package health examines for problems. The caller reads these
	// metrics until ctx ends.
	Metrics(ctx context.Context) *health.Metrics

	// Space returns who uses the store.
	Space() *Space

	// Risks returns the problems that come from unsafe or wasteful settings.
	Risks() []health.Problem
}

// nodeReport is the health report that a node sends to other nodes.
type nodeReport struct {
	Node         NodeStatus       `json:"node"`
	Problems     []health.Problem `json:"problems"`
	Dependencies []Dependency     `json:"needs"`
	// nodes that this node cannot reach, and since when
	Unreachable map[string]time.Time `json:"absent"`
	// Refused covers the nodes in Unreachable that are running but cannot form a cluster with this
	// node. It maps each node's name to the reason.
	Refused map[string]string `json:"refused"`
	// KeptOut holds the nodes whose links this node refuses, by name. It is empty unless this node
	// owns keys.
	KeptOut map[string]KeptOutNode `json:"kept_out,omitempty"`
	Clock   time.Time              `json:"clock"` // the node's clock when it answered
	List    listReport             `json:"list,omitzero"`
	Space   *Space                 `json:"space,omitempty"`
	// DrainBegan is zero unless the node is draining or drained.
	DrainBegan time.Time `json:"drain_began,omitzero"`
}

// reporter creates the reports of a node. It is not safe for concurrent use.
type reporter struct {
	cfg      *Config
	detector *health.Watch
	bounds   []time.Duration

	lastTime   time.Time     // time of the last report
	lastTotals health.Totals // the node's counters at the last report
	lastCPU    time.Duration // CPU time at the last report

	// window holds the last two snapshots of the latency histogram. Percentiles cover the time
	// since the older snapshot.
	window [2]latencySnapshot
}

// latencySnapshot is a snapshot of the latency histogram.
type latencySnapshot struct {
	takenAt   time.Time
	latencies []int64
}

// latencyWindow is the minimum period over which the latency percentiles in a health report are
// computed.
const latencyWindow = 5 * time.Second

func newReporter(ctx context.Context, cfg *Config) *reporter {
	return &reporter{cfg: cfg, detector: health.NewWatch(cfg.Monitor.Metrics(ctx)), bounds: gateway.LatencyBounds()}
}

// readTotals returns the node's cumulative counters.
func (o *reporter) readTotals() *health.Totals {
	h, g := &o.cfg.Hub.Stats, &o.cfg.Gateway.Stats
	t := &health.Totals{
		Pushes: h.Pushed.Load() + h.Duplicates.Load(), Deliveries: g.Delivered.Load() + g.Resent.Load(), Connections: o.cfg.Gateway.Clients(),
		Latencies: g.Latencies.Counts(nil),
	}
	for _, reason := range gateway.Reasons() {
		t.Closed = append(t.Closed, g.Closed[reason].Load())
	}
	return t
}

// report returns the node's current health report.
func (o *reporter) report(now time.Time, t *health.Totals) nodeReport {
	cpu := processCPUTime()
	seconds := now.Sub(o.lastTime).Seconds()
	if o.lastTime.IsZero() {
		seconds, o.lastTotals, o.lastCPU = 1, *t, cpu
	}
	s := o.cfg.Monitor.Status()
	s.Name, s.MemoryBytes = o.cfg.Nodes.Self(), processMemory()
	s.QueuedBytes, s.QueuedMaxBytes = o.cfg.Gateway.MemoryUsed(), o.cfg.Gateway.MaxMemory()
	s.Connections = t.Connections
	s.Pushes, s.Deliveries = roundToTenth(float64(t.Pushes-o.lastTotals.Pushes)/seconds), roundToTenth(float64(t.Deliveries-o.lastTotals.Deliveries)/seconds)
	s.CPU = math.Round(100*(cpu-o.lastCPU).Seconds()/seconds) / 100
	s.P50, s.P99 = o.percentiles(now, t.Latencies)
	o.lastTime, o.lastTotals, o.lastCPU = now, *t, cpu
	problems := append(o.detector.Check(now), o.cfg.Monitor.Risks()...)
	r := nodeReport{Node: s, Dependencies: o.cfg.Monitor.Dependencies(), Space: o.cfg.Monitor.Space(), Problems: problems}
	if s.State == "draining" || s.State == "drained" {
		r.DrainBegan = now.Add(-time.Duration(o.cfg.Drain.Status().Seconds * float64(time.Second)))
	}
	return r
}

// roundToTenth rounds v to one decimal place, to keep JSON responses short.
func roundToTenth(v float64) float64 { return math.Round(10*v) / 10 }

// percentiles returns the median and the 99th percentile of the delivery latency during the last 5
// to 10 seconds, in milliseconds. Both are nil if there were no deliveries.
func (o *reporter) percentiles(now time.Time, latencies []int64) (p50, p99 *float64) {
	if now.Sub(o.window[1].takenAt) >= latencyWindow {
		o.window = [2]latencySnapshot{o.window[1], {now, slices.Clone(latencies)}}
	}
	recent := health.Increase(latencies, o.window[0].latencies)
	return toMilliseconds(health.Percentile(o.bounds, recent, 0.5)), toMilliseconds(health.Percentile(o.bounds, recent, 0.99))
}

// toMilliseconds converts seconds to milliseconds with two decimal places. It returns nil for NaN.
func toMilliseconds(seconds float64) *float64 {
	if math.IsNaN(seconds) {
		return nil
	}
	ms := math.Round(1e5*seconds) / 100
	return &ms
}
