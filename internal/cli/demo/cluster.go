package demo

import (
	"cmp"
	"context"
	"fmt"

	"gopush/internal/cli/freeport"
)

// clusterNodes is how many nodes RunCluster starts.
const clusterNodes = 3

// RunCluster runs the demo on three nodes that share one redis-server. It kills one node and later
// restarts it. Its results have the same meaning as those of Run.
func RunCluster(ctx context.Context, cfg Config) (report ClusterReport, err error) {
	err = withRun(ctx, cfg, "gopush-cluster-demo-", func(ctx context.Context, common *run) (err error) {
		addrs, release, err := freeport.Reserve(1 + clusterNodes)
		if err != nil {
			return err
		}
		defer release()

		c := &clusterRun{run: common}
		if c.processes, err = startCluster(ctx, cfg, c.dir, addrs); err != nil {
			return err
		}
		defer c.processes.close()
		c.progress.printf("store: redis-server, process %d, %s", c.processes.store.Process.Pid, c.processes.storeAddr)
		var public, admin []string
		for i, n := range c.processes.nodes {
			c.progress.printf("node %s: process %d, public %s, admin %s", nodeName(i), n.pid(), n.public, n.admin)
			public, admin = append(public, n.public), append(admin, n.admin)
		}
		if c.pusher, err = newClusterPusher(admin, cfg.Rooms, c.lines, c.times); err != nil {
			return err
		}
		counted, err := c.execute(ctx, public, c.status, c.pushAll)
		report = c.report(counted)
		return err
	})
	return report, err
}

// clusterRun holds the state of one RunCluster call.
type clusterRun struct {
	*run
	processes *clusterProcesses
	pusher    *clusterPusher
}

// pushAll passes every line to the pushers, and triggers the scheduled events between lines.
func (c *clusterRun) pushAll(ctx context.Context) error {
	pushCtx, stop := context.WithCancel(ctx)
	defer stop()
	pushing := c.pusher.run(pushCtx, c.cfg.Rate)
	err := c.eachLine(ctx, func(line int) error {
		if err := c.triggerEvent(ctx, line); err != nil {
			return err
		}
		return c.pusher.push(ctx, line)
	})
	if err != nil {
		stop()
	}
	c.pusher.finish()
	pushing.Wait()
	return cmp.Or(err, context.Cause(ctx))
}

// triggerEvent triggers the event that is scheduled before the given line, if any: clients
// disconnect, a node is killed, the clients reconnect, or the node restarts.
func (c *clusterRun) triggerEvent(ctx context.Context, line int) error {
	count, at := len(c.cfg.Text.Lines), withCommas(line+1)
	switch line {
	case count / 5:
		n := c.clients.disconnectThird()
		c.progress.printf("line %s: %s clients go offline", at, withCommas(n))
	case count * 2 / 5:
		c.progress.printf("line %s: kill -9 of node %s", at, nodeName(killedNode))
		c.pusher.recordKill()
		c.processes.nodes[killedNode].kill()
	case count * 3 / 5:
		n := c.clients.reconnectThird(ctx)
		c.progress.printf("line %s: %s clients reconnect", at, withCommas(n))
	case count * 4 / 5:
		c.progress.printf("line %s: node %s is started again", at, nodeName(killedNode))
		return c.processes.nodes[killedNode].restart(ctx)
	}
	return nil
}

// status returns the beginning of the progress line.
func (c *clusterRun) status() string {
	return fmt.Sprintf("%s of %s pushes acknowledged", withCommas(int(c.pusher.acknowledged.Load())), withCommas(len(c.lines)*c.cfg.Rooms))
}

// killedNode is the index of the node that is killed.
const killedNode = 1

func nodeName(i int) string { return fmt.Sprintf("n%d", i+1) }

// report builds the final report.
func (c *clusterRun) report(counted Report) ClusterReport {
	return ClusterReport{
		Report: counted, Acknowledged: int(c.pusher.acknowledged.Load()), Refused: int(c.pusher.refused.Load()),
		Unanswered: int(c.pusher.unanswered.Load()), Session: c.cfg.Session, Recovered: c.pusher.recoveryTime(),
	}
}
