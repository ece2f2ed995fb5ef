package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
)

// clusterNodes is how many nodes RunCluster starts.
const clusterNodes = 3

// ClusterConfig configures RunCluster. All fields are required except Rate and Terminal.
type ClusterConfig struct {
	Text    Text          // pushed line by line, each line to every room
	Devices int           // number of clients; at least Rooms
	Rooms   int           // number of keys that the clients are spread over; at most MaxRooms
	Rate    int           // lines per second; 0 means as fast as they are acknowledged
	Session time.Duration // time after which an unreachable node loses its keys
	Command []string      // gopush program, and any arguments before the subcommand

	Out      io.Writer // receives one line for each event
	Terminal bool      // whether Out is a terminal, which also shows a progress line
}

// RunCluster runs the demo on three nodes that share one redis-server. It kills one node and later
// restarts it. Its results have the same meaning as those of Run.
func RunCluster(ctx context.Context, cfg ClusterConfig) (report ClusterReport, err error) {
	dir, err := os.MkdirTemp("", "gopush-cluster-demo-")
	if err != nil {
		return ClusterReport{}, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	c := &clusterRun{cfg: cfg, progress: &progress{out: cfg.Out, terminal: cfg.Terminal}}
	c.progress.say("text: %s lines of %s", thousands(len(cfg.Text.Lines)), cfg.Text.Name)
	c.ensemble, err = startEnsemble(ctx, cfg, dir)
	if err != nil {
		return ClusterReport{}, err
	}
	defer c.ensemble.close()
	c.progress.say("store: redis-server, process %d, %s", c.ensemble.store.Process.Pid, c.ensemble.storeAddr)
	for i, n := range c.ensemble.nodes {
		c.progress.say("node %s: process %d, public %s, admin %s", nodeName(i), n.pid(), n.public, n.admin)
	}

	lines := payloads(cfg.Text.Lines)
	journal := newJournal(cfg.Rooms, len(lines))
	c.fleet = newFleet(cfg.Devices, cfg.Rooms, c.ensemble.publics(), lines, journal, fail)
	defer c.fleet.end()
	if c.pushers, err = newPushers(c.ensemble.admins(), cfg.Rooms, lines, journal); err != nil {
		return ClusterReport{}, err
	}
	report, err = c.all(ctx)
	if ctx.Err() != nil {
		err = context.Cause(ctx) // Report the cause, not the error that resulted from it.
	}
	return report, err
}

// clusterRun holds the state of one RunCluster call.
type clusterRun struct {
	cfg      ClusterConfig
	ensemble *ensemble
	pushers  *pushers
	fleet    *fleet
	progress *progress
}

// all connects the clients, pushes all lines, waits for their delivery and returns the report.
func (c *clusterRun) all(ctx context.Context) (ClusterReport, error) {
	began := time.Now()
	watched, unwatch := context.WithCancel(ctx)
	watching := c.progress.watch(watched, c.status)
	defer watching.Wait()
	defer unwatch()

	if err := c.fleet.connect(ctx, connectTime); err != nil {
		return ClusterReport{}, err
	}
	tcp, webSocket := c.fleet.protocols()
	c.progress.say("devices: %s connected, %s TCP and %s WebSocket, in %s rooms, on %d nodes",
		thousands(tcp+webSocket), thousands(tcp), thousands(webSocket), thousands(c.cfg.Rooms), clusterNodes)
	if err := c.pushAll(ctx); err != nil {
		return ClusterReport{}, err
	}
	c.progress.say("all lines are pushed; waiting for the devices")
	if err := c.fleet.settle(ctx); err != nil {
		return ClusterReport{}, err
	}
	took := time.Since(began)
	if err := sleep(ctx, afterglow); err != nil {
		return ClusterReport{}, err
	}
	c.fleet.end()
	return c.report(took), nil
}

// pushAll passes every line to the pushers, and triggers the scheduled events between lines.
func (c *clusterRun) pushAll(ctx context.Context) error {
	pushing, stop := context.WithCancel(ctx)
	defer stop()
	ended := c.pushers.run(pushing, c.cfg.Rate)
	tick, untick := pace(c.cfg.Rate)
	defer untick()
	for line := range c.cfg.Text.Lines {
		select {
		case <-tick:
		case <-ctx.Done():
			stop()
			<-ended
			return context.Cause(ctx)
		}
		err := c.happen(ctx, line)
		if err == nil {
			err = c.pushers.push(ctx, line)
		}
		if err != nil {
			stop()
			<-ended
			return err
		}
	}
	c.pushers.end()
	<-ended
	return context.Cause(ctx)
}

// happen triggers the event that is scheduled before the given line, if any: clients disconnect, a
// node is killed, the clients reconnect, or the node restarts.
func (c *clusterRun) happen(ctx context.Context, line int) error {
	count, at := len(c.cfg.Text.Lines), thousands(line+1)
	switch line {
	case count / 5:
		n := c.fleet.leave()
		c.progress.say("line %s: %s devices are gone", at, thousands(n))
	case count * 2 / 5:
		c.progress.say("line %s: kill -9 of node %s", at, nodeName(victim))
		c.pushers.killed()
		c.ensemble.nodes[victim].kill()
	case count * 3 / 5:
		n := c.fleet.comeBack(ctx)
		c.progress.say("line %s: %s devices come back", at, thousands(n))
	case count * 4 / 5:
		c.progress.say("line %s: node %s is started again", at, nodeName(victim))
		return c.ensemble.nodes[victim].startAgain(ctx)
	}
	return nil
}

// status returns the progress line.
func (c *clusterRun) status() string {
	return fmt.Sprintf("%s of %s pushes acknowledged, %s devices connected, %s delivered",
		thousands(int(c.pushers.acknowledged.Load())), thousands(len(c.cfg.Text.Lines)*c.cfg.Rooms),
		thousands(int(c.fleet.connected.Load())), thousands(int(c.fleet.delivered.Load())))
}

// victim is the index of the node that is killed.
const victim = 1

func nodeName(i int) string { return fmt.Sprintf("n%d", i+1) }

// report builds the final report. A line whose push was not acknowledged may or may not be
// delivered, so it does not count as lost.
func (c *clusterRun) report(took time.Duration) ClusterReport {
	r := ClusterReport{
		Text: c.cfg.Text.Name, Lines: len(c.cfg.Text.Lines), Rooms: c.cfg.Rooms, Devices: c.cfg.Devices, Nodes: clusterNodes,
		Counts: c.fleet.counts(), Gaps: int(c.fleet.gaps.Load()), Reconnects: int(c.fleet.reconnects.Load()),
		Live: c.fleet.live.summary(), CaughtUp: c.fleet.caughtUp.summary(),
		Acknowledged: int(c.pushers.acknowledged.Load()), Refused: int(c.pushers.refused.Load()),
		Session: c.cfg.Session, Recovered: c.pushers.recovered(), Took: took,
	}
	for _, d := range c.fleet.devices {
		for _, line := range c.pushers.rooms[d.room].unanswered {
			if !d.tally.Came(line) {
				r.Lost--
			}
		}
	}
	for _, room := range c.pushers.rooms {
		r.Unanswered += len(room.unanswered)
	}
	return r
}

// staticRegistry returns the value of cluster.registry for nodes at the given admin addresses.
func staticRegistry(admins []string) string {
	nodes := make([]string, len(admins))
	for i, addr := range admins {
		nodes[i] = nodeName(i) + "=" + addr
	}
	return "static:" + strings.Join(nodes, ",")
}
