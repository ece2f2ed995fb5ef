package bench

import (
	"context"
	"fmt"
	"sync"
)

// MeasureJoins measures what it costs to deliver joins to the members of a room. The token of a
// joining client has a payload as its info, so the members count each join like a message. A join
// that the server drops is lost. The report is also returned if the error wraps ErrFailed.
func MeasureJoins(ctx context.Context, cfg JoinsConfig) (*FigureReport, error) {
	title := fmt.Sprintf("%s in a room of %s, window %d", plural(cfg.Joins, "join"), plural(cfg.Members, "member"), cfg.Window)
	return cfg.measureFigures(ctx, title, cfg.run)
}

func (cfg *JoinsConfig) run(ctx context.Context, s subject) (run FigureRun, err error) {
	t, err := cfg.newTrial(ctx, s, roomLayout(cfg.Members))
	if err != nil {
		return run, err
	}
	j := &joiners{trial: t, window: cfg.Window}
	defer j.close() // This runs after the members have left, so that they are sent no leaves.
	defer t.finish(ctx, &err)
	if err := t.coordinator.grow(ctx, cfg.Members, 0); err != nil {
		return run, err
	}
	if _, err := t.awaitLastJoin(ctx); err != nil {
		return run, err
	}
	if err := t.coordinator.execute(ctx, command{Do: actionResetStats}); err != nil {
		return run, err
	}
	cost, err := measureCost(t.server, func() error { return ignoreStall(j.joinAll(ctx, cfg.Joins)) })
	if err != nil {
		return run, err
	}
	all, err := t.coordinator.finish(ctx, []int64{int64(cfg.Joins)})
	n := float64(all.tally.Received)
	run.Tally = all.tally
	run.Tally.OutOfOrder = 0 // The clients join concurrently.
	run.Figures = figures{
		{"cpu_us_per_delivery", "µs CPU/delivery", "%.2f", divide(cost.CPU, n)},
		{"deliveries_per_second", "deliveries/s", "%.0f", n / cost.Seconds},
		{"joins_per_read", "joins/read", "%.2f", divide(n, float64(all.reads))},
		{"p99_ms", "delivery p99 ms", "%.1f", latencyOf(all.latency).P99 / 1000},
	}
	return run, err
}

// roomLayout returns the layout for connections that share one key.
func roomLayout(members int) layout {
	return layout{connections: members, shared: true, keys: 1, publishers: 1, batch: 1, size: MinPayload}
}

// awaitLastJoin waits until the members have stopped receiving each other's joins, and returns
// their counts.
func (t *trial) awaitLastJoin(ctx context.Context) (all stats, err error) {
	const quiet = 5 * reportInterval
	for before := -1; all.joins > before && err == nil; {
		before = all.joins
		t.clock.sleepUntil(ctx, t.clock.now()+quiet)
		all, err = t.coordinator.finish(ctx, nil)
	}
	return all, err
}

// joiners are the clients who join a room. They do not ask for joins themselves.
type joiners struct {
	*trial
	window int

	mu    sync.Mutex
	conns []*publisher
}

// joinAll lets n clients join, and waits until all members have received their joins.
func (j *joiners) joinAll(ctx context.Context, n int) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	g := newSendWindow(n, j.window)
	j.coordinator.watchDelivered(g.setDelivered)
	var joining sync.WaitGroup
	defer joining.Wait()
	defer g.close()
	for range j.window {
		joining.Go(func() {
			for i, count := g.reserve(1, 1); count > 0; i, count = g.reserve(1, 1) {
				if err := j.join(i); err != nil {
					cancel(fmt.Errorf("join: %w", err))
					return
				}
			}
		})
	}
	return j.coordinator.waitUntil(ctx, func(total report) bool { return total.Through >= n })
}

// join connects and subscribes client number i.
func (j *joiners) join(i int) error {
	conn, err := dialHTTP(j.server.Public)
	if err != nil {
		return err
	}
	j.mu.Lock()
	j.conns = append(j.conns, conn)
	j.mu.Unlock()
	if err := conn.call(newCentrifuge(j.server.Public).open(), parseUpgrade); err != nil {
		return err
	}
	info := newPayload(MinPayload)
	stamp(info, 0, int64(i+1), j.clock.now())
	d := newUserClient(j.server.Public, Presence)
	d.token = signJWT(userName(j.layout.connections+i), info)
	_, err = conn.conn.Write(d.hello(j.coordinator.plan.Key))
	return err
}

func (j *joiners) close() {
	for _, conn := range j.conns {
		conn.close()
	}
}
