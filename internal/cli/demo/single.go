package demo

import (
	"context"
	"fmt"
	"path/filepath"
	"time"
)

// Run runs the demo on a single node and returns the counts. An error means that the demo could not
// be run. Lost messages are not an error of Run; Report.Err reports them.
func Run(ctx context.Context, cfg Config) (report Report, err error) {
	err = withRun(ctx, cfg, "gopush-demo-", func(ctx context.Context, common *run) (err error) {
		n := newNode(cfg.Command, cfg.Store, filepath.Join(common.dir, "data"), len(cfg.Text.Lines))
		defer n.close()
		if err := n.start(ctx); err != nil {
			return err
		}
		r := &singleNodeRun{run: common, node: n}
		r.progress.printf("node: process %d, store %s, public %s, admin %s", n.pid(), cfg.Store, n.public, n.admin)
		if r.pusher, err = newPusher(n.admin, r.lines, r.times); err != nil {
			return err
		}
		report, err = r.execute(ctx, []string{n.public}, r.status, r.pushAll)
		if err == nil {
			report.Down = n.downtime
		}
		return err
	})
	return report, err
}

// singleNodeRun holds the state of one Run call.
type singleNodeRun struct {
	*run
	node   *node
	pusher *pusher
}

// pushAll pushes every line, and triggers the scheduled events between lines.
func (r *singleNodeRun) pushAll(ctx context.Context) error {
	err := r.eachLine(ctx, func(line int) error {
		r.triggerEvent(ctx, line)
		if err := r.push(ctx, line); err != nil {
			return fmt.Errorf("push line %d: %w", line+1, err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.node.waitForRestart()
}

// triggerEvent triggers the event that is scheduled before the given line, if any: clients
// disconnect, the node crashes, or the clients reconnect.
func (r *singleNodeRun) triggerEvent(ctx context.Context, line int) {
	count, at := len(r.cfg.Text.Lines), withCommas(line+1)
	switch line {
	case count / 5:
		n := r.clients.disconnectThird()
		r.progress.printf("line %s: %s clients go offline", at, withCommas(n))
	case count / 2:
		r.progress.printf("line %s: kill -9 of the node", at)
		// The crash runs in the background, so that it can interrupt the next push.
		r.node.crash(ctx)
	case count * 3 / 4:
		n := r.clients.reconnectThird(ctx)
		r.progress.printf("line %s: %s clients reconnect", at, withCommas(n))
	}
}

// push pushes a line. If the node's crash interrupts the push, it waits for the restart and
// retries.
func (r *singleNodeRun) push(ctx context.Context, line int) error {
	_, err := r.pusher.push(ctx, line)
	if err == nil || !isOutcomeUnknown(err) || !r.node.isRestarting() {
		return err
	}
	if err := r.node.waitForRestart(); err != nil {
		return err
	}
	duplicates, err := r.pusher.push(ctx, line)
	if err != nil {
		return err
	}
	r.progress.printf("line %s: the node is back after %v; %d of %d rooms already had the line whose push was interrupted",
		withCommas(line+1), r.node.downtime.Round(time.Millisecond), duplicates, r.cfg.Rooms)
	return nil
}

// status returns the beginning of the progress line.
func (r *singleNodeRun) status() string {
	return fmt.Sprintf("%s of %s lines", withCommas(int(r.pusher.done.Load())), withCommas(len(r.lines)))
}
