package node

import (
	"context"
	"sync"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/health"
	"gopush/internal/web"
)

// A node looks at itself every second, and the other nodes ask for what it found:
//
//	metrics ─> observer ─┬─> report ──┐
//	                     └─> History ─┤          ┌─> GET /v1/status
//	other nodes ─> their reports ─────┴─> merge ─┴─> GET /v1/stats, /v1/stats/live
//
// Requests within a second get the same answer, so that the nodes are asked once a second however many pages are open.

// lookEvery is how often a node looks at itself, and how long an answer of all nodes is used.
const lookEvery = time.Second

// checkup implements web.Health.
type checkup struct {
	n       *Node
	self    string
	reports question[struct{}, report]
	charts  question[chartQuery, web.Charts]
	history *health.History

	serving context.Context // of Watch; ends when the node stops to answer
	stop    context.CancelFunc

	mu     sync.Mutex // guards all below
	last   report     // of this node
	absent absent
	list   listWatch

	asking chan struct{} // has one while the nodes are asked, which owns asked
	asked  answers
}

// answers are the reports of all nodes.
type answers struct {
	when    time.Time
	reports []report
	missing []string         // nodes that did not answer
	clocks  map[string]clock // that are wrong, by node
}

// health returns what web asks. It is called before the node runs.
func (n *Node) health() web.Health {
	c := &checkup{n: n, self: nodeName(n.cfg.Load()), history: health.NewHistory(gateway.LatencyBounds()), asking: make(chan struct{}, 1)}
	c.absent.since = map[string]time.Time{}
	c.serving, c.stop = context.WithCancel(context.Background())
	c.reports = newQuestion(n, "health", c.own)
	c.charts = newQuestion(n, "charts", c.ownCharts)
	n.tasks = append(n.tasks, c.run)
	if n.cluster != nil {
		n.tasks = append(n.tasks, c.compareClocks)
	}
	return c
}

// run looks at the node every second until ctx ends.
func (c *checkup) run(ctx context.Context) {
	for _, s := range c.n.http {
		s.RegisterOnShutdown(c.stop) // a server does not end before its answers do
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

// look makes the report of this moment.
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
		return nil, nil // it has just started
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
	reports, missing, _ := c.reports.ask(context.WithoutCancel(ctx), "", struct{}{}) // others wait for the answer, too; its time is limited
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
