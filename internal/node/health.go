package node

import (
	"context"
	"sync"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/cluster"
	"gopush/internal/gateway"
	"gopush/internal/web"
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

// checkup implements web.Health.
type checkup struct {
	n       *Node
	self    string
	reports cluster.Question[struct{}, report]
	charts  cluster.Question[chartQuery, web.Charts]
	history *health.History

	serving context.Context // cancelled at shutdown, to end calls of Watch
	stop    context.CancelFunc

	mu     sync.Mutex // guards all below
	last   report     // this node's latest report
	absent absent
	list   listWatch

	asking chan struct{} // a lock that guards asked; held while the nodes are queried
	asked  answers
}

// answers are the reports of all nodes.
type answers struct {
	when    time.Time
	reports []report
	missing []string         // nodes that did not answer
	clocks  map[string]clock // wrong clocks, by node name
}

// health returns the node's implementation of web.Health. Call it before the node runs.
func (n *Node) health() web.Health {
	c := &checkup{n: n, self: nodeName(n.cfg.Load()), history: health.NewHistory(gateway.LatencyBounds()), asking: make(chan struct{}, 1)}
	c.absent.since = map[string]time.Time{}
	c.serving, c.stop = context.WithCancel(context.Background())
	c.reports = cluster.NewQuestion(n.cluster, nodeName(n.cfg.Load()), "health", c.own)
	c.charts = cluster.NewQuestion(n.cluster, nodeName(n.cfg.Load()), "charts", c.ownCharts)
	n.tasks = append(n.tasks, c.run)
	if n.cluster != nil {
		n.tasks = append(n.tasks, c.compareClocks)
	}
	return c
}

// run checks the node's health every second until ctx ends.
func (c *checkup) run(ctx context.Context) {
	for _, s := range c.n.http {
		s.RegisterOnShutdown(c.stop) // Shutdown waits for streaming responses, so end them
	}
	defer c.stop()
	o := newObserver(ctx, c.n)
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
func (c *checkup) look(o *observer, now time.Time) {
	totals := o.totals()
	c.history.Add(now, totals)
	found := o.report(now, totals)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n.cluster != nil {
		c.absent.look(now, c.n.links.All(), c.self)
		found.Refused = refusals(c.n.links.All())
		found.List = c.list.look(now, c.n)
	}
	found.Absent = c.absent.copy()
	c.last = found
}

// own returns the report of this node.
func (c *checkup) own(context.Context, struct{}) ([]report, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last.Node.Name == "" {
		return nil, nil // the node has just started and has no report yet
	}
	own := c.last
	own.Clock = c.n.faults.now()()
	return []report{own}, nil
}

// ask returns the reports of all nodes, at most a second old.
func (c *checkup) ask(ctx context.Context) answers {
	select {
	case c.asking <- struct{}{}:
		defer func() { <-c.asking }()
	case <-ctx.Done():
		return answers{when: time.Now()}
	}
	if time.Since(c.asked.when) < lookEvery*9/10 {
		return c.asked
	}
	clock := c.n.faults.now()
	began := clock()
	// Other callers share the result, so ignore cancellation. Ask limits the wait.
	reports, missing, _ := c.reports.Ask(context.WithoutCancel(ctx), "", struct{}{})
	c.asked = answers{time.Now(), reports, missing, wrongClocks(reports, c.self, began, clock(), c.asked.clocks)}
	return c.asked
}

// Status implements web.Health.
func (c *checkup) Status(ctx context.Context) web.Status { return merge(c.ask(ctx)) }

// Watch implements web.Health.
func (c *checkup) Watch(ctx context.Context, send func(web.Latest) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.serving, cancel)()
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	for {
		if err := send(latest(c.Status(ctx))); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}
