package admin

import (
	"context"
	"sync"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/cluster"
	"gopush/internal/gateway"
)

// Each node checks its own health every second, and other nodes fetch its report:
//
//	metrics ─> observer ─┬─> report ──┐
//	                     └─> History ─┤          ┌─> GET /v1/status
//	other nodes ─> their reports ─────┴─> merge ─┴─> GET /v1/stats, /v1/stats/live
//
// Requests within one second share the same answer, so the other nodes are queried once per second
// however many console pages are open.

// lookEvery is the interval of a node's health check. The reports of all nodes are cached for about
// as long.
const lookEvery = time.Second

// healthService owns this node's health report and history, and caches the reports of all nodes.
type healthService struct {
	cfg     *Config
	reports cluster.Question[struct{}, report]
	charts  cluster.Question[chartQuery, Charts]
	history *health.History

	serving    context.Context // cancelled at shutdown, to end the streaming responses
	endStreams context.CancelFunc

	mu     sync.Mutex // guards all below
	last   report     // this node's latest report
	absent absent
	list   listWatch

	asking chan struct{} // a lock that guards asked; held while the nodes are queried
	asked  answers
}

func newHealthService(cfg *Config) *healthService {
	c := &healthService{cfg: cfg, history: health.NewHistory(gateway.LatencyBounds()), asking: make(chan struct{}, 1)}
	c.absent.since = map[string]time.Time{}
	c.serving, c.endStreams = context.WithCancel(context.Background())
	c.reports = cluster.NewQuestion(cfg.Cluster, cfg.Name, "health", c.own)
	c.charts = cluster.NewQuestion(cfg.Cluster, cfg.Name, "charts", c.ownCharts)
	return c
}

// answers are the reports of all nodes.
type answers struct {
	when    time.Time
	reports []report
	missing []string         // nodes that did not answer
	clocks  map[string]clock // wrong clocks, by node name
}

// run checks the node's health every second until ctx ends.
func (c *healthService) run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if c.cfg.Cluster != nil {
		wg.Go(func() { c.compareClocks(ctx) })
	}
	defer c.endStreams()
	o := newObserver(ctx, c.cfg)
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		c.look(o, time.Now())
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// look updates the history and this node's report.
func (c *healthService) look(o *observer, now time.Time) {
	totals := o.totals()
	c.history.Add(now, totals)
	found := o.report(now, totals)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cfg.Cluster != nil {
		c.absent.look(now, c.cfg.Links.All(), c.cfg.Name)
		found.Refused = refusals(c.cfg.Links.All())
		found.List = c.list.look(now, c.cfg)
	}
	found.Absent = c.absent.copy()
	c.last = found
}

// own returns the report of this node.
func (c *healthService) own(context.Context, struct{}) ([]report, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last.Node.Name == "" {
		return nil, nil // the node has just started and has no report yet
	}
	own := c.last
	own.Clock = c.cfg.Now()
	return []report{own}, nil
}

// ask returns the reports of all nodes, at most a second old.
func (c *healthService) ask(ctx context.Context) answers {
	select {
	case c.asking <- struct{}{}:
		defer func() { <-c.asking }()
	case <-ctx.Done():
		return answers{when: time.Now()}
	}
	if time.Since(c.asked.when) < lookEvery*9/10 {
		return c.asked
	}
	clock := c.cfg.Now
	began := clock()
	// Other callers share the result, so ignore cancellation. Ask limits the wait.
	reports, missing, _ := c.reports.Ask(context.WithoutCancel(ctx), "", struct{}{})
	c.asked = answers{time.Now(), reports, missing, wrongClocks(reports, c.cfg.Name, began, clock(), c.asked.clocks)}
	return c.asked
}
