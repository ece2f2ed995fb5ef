// Package demo pushes a real text through a node or a cluster, and checks what the clients receive.
//
//	text ─> pusher ──POST /v1/push──> node ──TCP, WebSocket──> clients ─> Tally ─> Report
//
// Each client (type subscriber) subscribes to one key (a room), using package client and a real
// socket. During the run, a third of the clients disconnect for a while. The node, a child process,
// is killed as with kill -9 and restarted with its stored data. In a cluster, one node is killed
// and the others take over its keys.
//
// Every received message is compared with what was pushed. When Run returns, no process or
// directory is left behind. The package uses a node only as users do, through its command line and
// its listeners.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"gopush/internal/base/sleep"
)

const (
	// MaxRooms is the maximum number of rooms. It equals the number of messages that one batch push
	// can carry.
	MaxRooms = 1000
	// connectTimeout is the time within which all clients must make their first connection.
	connectTimeout = time.Minute
	// duplicateWait is how long clients keep listening after the last line, to detect duplicates.
	duplicateWait = 500 * time.Millisecond
)

// Config configures Run and RunCluster. Rate and Terminal are optional.
type Config struct {
	Text    Text          // pushed line by line, each line to every room
	Devices int           // number of clients; at least Rooms
	Rooms   int           // number of keys that the clients are spread over; at most MaxRooms
	Rate    int           // lines per second; 0 means as fast as they are acknowledged
	Store   string        // for Run: the store of the node, "pebble" or "memory"
	Session time.Duration // for RunCluster: the time after which an unreachable node loses its keys
	Command []string      // gopush program, and any arguments before the subcommand

	Out      io.Writer // receives one line for each event
	Terminal bool      // whether Out is a terminal, which also shows a progress line
}

// A run holds what the demos for one node and for a cluster have in common.
type run struct {
	cfg      Config
	dir      string   // temporary directory for the servers
	lines    [][]byte // payload of each line
	times    *pushTimes
	progress *progress
	fail     context.CancelCauseFunc // ends the run
	clients  *subscriberGroup        // nil until execute has begun
}

// withRun calls do with a new run, and then removes the run's directory, whose name begins with
// prefix.
func withRun(ctx context.Context, cfg Config, prefix string, do func(context.Context, *run) error) error {
	dir, err := os.MkdirTemp("", prefix)
	if err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	r := &run{cfg: cfg, dir: dir, lines: payloads(cfg.Text.Lines), progress: &progress{out: cfg.Out, terminal: cfg.Terminal}, fail: fail}
	r.times = newPushTimes(cfg.Rooms, len(r.lines))
	r.progress.printf("text: %s lines of %s", withCommas(len(r.lines)), cfg.Text.Name)
	err = do(ctx, r)
	if ctx.Err() != nil {
		err = context.Cause(ctx) // Report the cause, not the error that resulted from it.
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// execute connects the clients to the nodes, pushes all lines, waits for their delivery and returns
// the report. The function "status" returns the beginning of the progress line.
func (r *run) execute(ctx context.Context, nodes []string, status func() string, pushAll func(context.Context) error) (Report, error) {
	clients := newSubscriberGroup(r.cfg.Devices, r.cfg.Rooms, nodes, r.lines, r.times, r.fail)
	r.clients = clients
	defer clients.stop()
	start := time.Now()
	watchCtx, stopWatching := context.WithCancel(ctx)
	defer r.progress.watch(watchCtx, func() string {
		return fmt.Sprintf("%s, %s clients connected, %s delivered", status(), withCommas(int(clients.connected.Load())), withCommas(int(clients.delivered.Load())))
	}).Wait()
	defer stopWatching()

	if err := clients.connect(ctx, connectTimeout); err != nil {
		return Report{}, err
	}
	where := withCommas(r.cfg.Rooms) + " rooms"
	if len(nodes) > 1 {
		where += fmt.Sprintf(", on %d nodes", len(nodes))
	}
	tcp, webSocket := clients.countProtocols()
	r.progress.printf("clients: %s connected, %s TCP and %s WebSocket, in %s", withCommas(tcp+webSocket), withCommas(tcp), withCommas(webSocket), where)
	if err := pushAll(ctx); err != nil {
		return Report{}, err
	}
	r.progress.printf("all lines are pushed; waiting for the clients")
	if err := clients.waitForDelivery(ctx); err != nil {
		return Report{}, err
	}
	took := time.Since(start)
	if err := sleep.For(ctx, duplicateWait); err != nil {
		return Report{}, err
	}
	clients.stop()
	return Report{
		Text: r.cfg.Text.Name, Lines: len(r.lines), Rooms: r.cfg.Rooms, Devices: r.cfg.Devices,
		Counts: clients.counts(), Gaps: int(clients.gaps.Load()), Reconnects: int(clients.reconnects.Load()),
		Live: clients.live.summary(), CaughtUp: clients.caughtUp.summary(), Took: took,
	}, nil
}

// eachLine calls do for every line, at the configured rate, until do fails or ctx ends.
func (r *run) eachLine(ctx context.Context, do func(line int) error) error {
	var tick <-chan time.Time
	if r.cfg.Rate > 0 {
		tick = time.Tick(time.Second / time.Duration(r.cfg.Rate))
	}
	for line := range r.lines {
		if tick != nil {
			select {
			case <-tick:
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := do(line); err != nil {
			return err
		}
	}
	return nil
}
