package node

import (
	"context"
	"math"
	"slices"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/health"
	"gopush/internal/store/pebble"
	"gopush/internal/store/redis"
	"gopush/internal/web"
)

// report is what a node says of itself to other nodes.
type report struct {
	Node     web.NodeStatus       `json:"node"`
	Problems []health.Problem     `json:"problems"`
	Needs    []web.Need           `json:"needs"`
	Absent   map[string]time.Time `json:"absent"`  // nodes that it cannot reach, and since when
	Refused  map[string]string    `json:"refused"` // those of them that run, but cannot be in one cluster with it, and why
	Clock    time.Time            `json:"clock"`   // when it answered, by its own clock
	List     listReport           `json:"list,omitzero"`
}

// observer makes the reports of a node. One goroutine uses it.
type observer struct {
	n      *Node
	watch  *health.Watch
	bounds []time.Duration

	when   time.Time     // of the last report
	before health.Totals // then
	cpu    time.Duration // then

	window [2]moment // since when latencies are counted: the last of these that is old enough
}

// moment is what latencies were at a time.
type moment struct {
	when      time.Time
	latencies []int64
}

// latencyWindow is how long the latencies of a report are counted, at least.
const latencyWindow = 5 * time.Second

func newObserver(ctx context.Context, n *Node) *observer {
	return &observer{n: n, watch: health.NewWatch(n.watched(ctx)), bounds: gateway.LatencyBounds()}
}

// totals returns what the node has counted.
func (o *observer) totals() *health.Totals {
	h, g := &o.n.hub.Stats, &o.n.gateway.Stats
	t := &health.Totals{
		Pushes: h.Pushed.Load() + h.Duplicates.Load(), Deliveries: g.Delivered.Load() + g.Resent.Load(), Connections: o.n.gateway.Clients(),
		Latencies: g.Latencies.Counts(nil),
	}
	for _, reason := range gateway.Reasons() {
		t.Closed = append(t.Closed, g.Closed[reason].Load())
	}
	return t
}

// report returns how the node is.
func (o *observer) report(now time.Time, t *health.Totals) report {
	cpu := processTime()
	seconds := now.Sub(o.when).Seconds()
	if o.when.IsZero() {
		seconds, o.before, o.cpu = 1, *t, cpu
	}
	s := o.n.status()
	s.Connections = t.Connections
	s.Pushes, s.Deliveries = rounded(float64(t.Pushes-o.before.Pushes)/seconds), rounded(float64(t.Deliveries-o.before.Deliveries)/seconds)
	s.CPU = math.Round(100*(cpu-o.cpu).Seconds()/seconds) / 100
	s.P50, s.P99 = o.percentiles(now, t.Latencies)
	o.when, o.before, o.cpu = now, *t, cpu
	return report{Node: s, Needs: o.n.needs(), Problems: append(o.watch.Look(now), o.n.accessRisks()...)}
}

// rounded returns a rate to a tenth, so that no answer has 15 digits.
func rounded(v float64) float64 { return math.Round(10*v) / 10 }

// percentiles returns within how many milliseconds half of the deliveries, and 99 % of them, were done during the last 5 to 10 seconds; nil: there were none.
func (o *observer) percentiles(now time.Time, latencies []int64) (p50, p99 *float64) {
	if now.Sub(o.window[1].when) >= latencyWindow {
		o.window = [2]moment{o.window[1], {now, slices.Clone(latencies)}}
	}
	recent := health.Growth(latencies, o.window[0].latencies)
	return milliseconds(health.Percentile(o.bounds, recent, 0.5)), milliseconds(health.Percentile(o.bounds, recent, 0.99))
}

// milliseconds returns seconds for JSON, to a hundredth; nil: it is not known.
func milliseconds(seconds float64) *float64 {
	if math.IsNaN(seconds) {
		return nil
	}
	ms := math.Round(1e5*seconds) / 100
	return &ms
}

// status returns what does not depend on time. The names of its states are those of web.NodeStatus.
func (n *Node) status() web.NodeStatus {
	cfg := n.cfg.Load()
	s := web.NodeStatus{
		Name: nodeName(cfg), State: "serving", Version: Version, Started: n.started.UTC().Truncate(time.Second), Share: 1,
		QueuedBytes: n.gateway.Held(), QueuedMaxBytes: n.gateway.MaxMemory(), MemoryBytes: processMemory(),
	}
	if addrs := slices.Concat(cfg.AdvertiseAdmin, texts(n.addrs.Admin)); len(addrs) > 0 {
		s.Address = addrs[0]
	}
	if n.cluster != nil {
		s.Share = 0
		if owners := n.cluster.Ring(); owners != nil {
			s.Share = math.Round(1000*owners.Shares()[s.Name]) / 1000
		}
	}
	switch phase := n.drain.View().Phase; {
	case phase == drained.String():
		s.State = "drained"
	case phase != serving.String():
		s.State = "draining"
	case web.AnyFails(n.conditions()):
		s.State = "not_ready"
	}
	return s
}

// needs returns what this node cannot do without.
func (n *Node) needs() (all []web.Need) {
	need := func(name, well string, err error) {
		state := "working"
		if err != nil {
			state, well = "failing", err.Error()
		}
		all = append(all, web.Need{Name: name, State: state, Text: well})
	}
	switch s := n.store.(type) {
	case *pebble.Store:
		need("disk", health.Bytes(s.FreeBytes())+" free", n.storeHealthy())
	case *redis.Store:
		need("Redis", "", n.storeHealthy())
	}
	if name := registryNames[n.registry]; name != "" {
		need(name, "", n.cluster.Healthy())
	}
	return all
}
