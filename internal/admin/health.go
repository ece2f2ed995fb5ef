package admin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/base/sleep"
	"gopush/internal/gateway"
	"gopush/internal/peers"
)

// Each node checks its own health every second, and other nodes fetch its report:
//
//	metrics ─> reporter ─┬─> report ──┐
//	                     └─> History ─┤          ┌─> GET /v1/status
//	other nodes ─> their reports ─────┴─> merge ─┴─> GET /v1/stats, /v1/stats/live
//
// Requests within one second share the same answer, so the other nodes are queried once per second
// however many console pages are open.

// checkInterval is the interval of a node's health check. The reports of all nodes are cached for
// about as long.
const checkInterval = time.Second

// healthService owns this node's health report and history, and caches the reports of all nodes.
type healthService struct {
	cfg            *Config
	reportQuestion peers.Question[struct{}, nodeReport]
	chartQuestion  peers.Question[chartQuery, Charts]
	history        *health.History

	streamsCtx context.Context // cancelled at shutdown, to end the streaming responses
	endStreams context.CancelFunc

	mu          sync.Mutex // guards lastReport, unreachable and staticList
	lastReport  nodeReport // this node's latest report
	unreachable unreachableNodes
	staticList  listTracker

	cacheLock chan struct{} // a lock for the field cached; held while the nodes are queried
	cached    clusterReports
}

func newHealthService(cfg *Config) *healthService {
	c := &healthService{cfg: cfg, history: health.NewHistory(gateway.LatencyBounds()), cacheLock: make(chan struct{}, 1)}
	c.unreachable = unreachableNodes{}
	c.streamsCtx, c.endStreams = context.WithCancel(context.Background())
	c.reportQuestion = peers.NewQuestion(cfg.Nodes, "health", c.localReport)
	c.chartQuestion = peers.NewQuestion(cfg.Nodes, "charts", c.localCharts)
	return c
}

// clusterReports are the reports of all nodes.
type clusterReports struct {
	fetchedAt   time.Time
	reports     []nodeReport
	missing     []string             // nodes that did not answer
	wrongClocks map[string]clockSkew // the nodes whose clocks are wrong, by node name
}

// run checks the node's health every second until ctx ends.
func (c *healthService) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if c.cfg.Cluster != nil {
		wg.Go(func() { c.compareClocks(ctx) })
	}
	defer c.endStreams()
	o := newReporter(ctx, c.cfg)
	for range sleep.NowAndTicks(ctx, checkInterval) {
		c.check(o, time.Now())
	}
}

// check updates the history and this node's report.
func (c *healthService) check(o *reporter, now time.Time) {
	totals := o.readTotals()
	c.history.Add(now, totals)
	found := o.report(now, totals)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cfg.Cluster != nil {
		r := c.cfg.Cluster.Reach()
		c.unreachable.update(now, &r)
		found.Refused, found.KeptOut, found.List = r.Refused, r.KeptOut, c.staticList.update(now, &r)
	}
	found.Unreachable = maps.Clone(c.unreachable)
	c.lastReport = found
}

// localReport returns the report of this node.
func (c *healthService) localReport(context.Context, struct{}) ([]nodeReport, error) {
	c.mu.Lock()
	own := c.lastReport
	c.mu.Unlock()
	if own.Node.Name == "" {
		return nil, nil // the node has just started and has no report yet
	}
	// Other nodes ask a new node as soon as it has joined, when its last report is still from the
	// time before, perhaps even from before its first contact with the registry.
	isNotReady := func(p health.Problem) bool { return p.Code == "not_ready" }
	if slices.ContainsFunc(own.Problems, isNotReady) && c.cfg.Monitor.Status().State == "serving" {
		own.Problems = slices.DeleteFunc(slices.Clone(own.Problems), func(p health.Problem) bool {
			return isNotReady(p) || p.Code == "registry_unreachable"
		})
	}
	own.Clock = c.cfg.Now()
	return []nodeReport{own}, nil
}

// fetchReports returns the reports of all nodes, at most a second old.
func (c *healthService) fetchReports(ctx context.Context) clusterReports {
	select {
	case c.cacheLock <- struct{}{}:
		defer func() { <-c.cacheLock }()
	case <-ctx.Done():
		return clusterReports{fetchedAt: time.Now()}
	}
	if time.Since(c.cached.fetchedAt) < checkInterval*9/10 {
		return c.cached
	}
	clock := c.cfg.Now
	start := clock()
	// Other callers share the result, so this caller's cancellation must not end the query. The
	// query still ends, because Ask has its own timeout.
	reports, missing, _ := c.reportQuestion.Ask(context.WithoutCancel(ctx), "", struct{}{})
	if peers.IsSingle(c.cfg.Nodes) {
		missing = nil // The other instance of a deploy is not down, and the report already names it.
	}
	c.cached = clusterReports{time.Now(), reports, missing, findWrongClocks(reports, c.cfg.Nodes.Self(), start, clock(), c.cached.wrongClocks)}
	return c.cached
}
