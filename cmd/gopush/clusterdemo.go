package main

import (
	"context"
	"fmt"
	"time"

	"github.com/alecthomas/kong"

	"gopush/internal/cli/demo"
	"gopush/internal/config"
)

type clusterDemoCmd struct {
	File           string          `arg:"" optional:"" type:"existingfile" help:"Text file to push line by line. Default: a text file found on this machine, such as the package list or a log, or else a generated text."`
	Devices        int             `default:"600" help:"Number of clients, spread over all nodes. Half of them use TCP, and half use WebSocket."`
	Rooms          int             `default:"12" help:"Number of keys. Each client subscribes to one key."`
	Lines          int             `default:"2000" help:"Maximum number of lines to push."`
	Rate           int             `default:"100" help:"Lines to push per second. Each line goes to every key. 0 means as fast as the nodes acknowledge the pushes."`
	SessionTimeout config.Duration `default:"3s" help:"Time without contact after which the other nodes take over a node's keys, 1s to 1m."`
}

// Help returns the text that is printed after the command's description.
func (*clusterDemoCmd) Help() string {
	return `Starts a cluster on this machine: a redis-server (it must be installed) and three nodes on free ports, all in a temporary directory. The clients connect to all nodes. Every line of a text is pushed to every key, through a different node each time.

A third of the clients disconnect for a while. One node is killed with kill -9. Its clients continue on the other nodes, which take over its keys after --session-timeout. Until then, pushes to these keys are refused, and the demo retries them. Later, the node is started again and takes its keys back. At the end, a table compares what the clients received with what was pushed. The command exits with 0 only if no acknowledged message was lost, and no message was duplicated or reordered.

    gopush cluster-demo
    gopush cluster-demo --rate 0 --lines 10000 /var/log/syslog
    gopush cluster-demo --devices 5000 --session-timeout 1s

To run a cluster, see docs/operate/cluster.md.
`
}

// Validate checks the flags. It is called by kong.
func (d *clusterDemoCmd) Validate() error {
	err := d.common().Validate()
	if session := time.Duration(d.SessionTimeout); err == nil && (session < time.Second || session > time.Minute) {
		return fmt.Errorf("--session-timeout=%v: want 1s to 1m", session)
	}
	return err
}

// common returns the flags that both demos have.
func (d *clusterDemoCmd) common() *demoCmd {
	return &demoCmd{File: d.File, Devices: d.Devices, Rooms: d.Rooms, Lines: d.Lines, Rate: d.Rate}
}

// Run runs the demo. It cleans up even if its terminal or output pipe is closed.
func (d *clusterDemoCmd) Run(ctx context.Context, app *kong.Kong) error {
	return d.common().run(ctx, app, "cluster-demo", "its processes", func(ctx context.Context, cfg demo.Config) (demoReport, error) {
		cfg.Session = time.Duration(d.SessionTimeout)
		report, err := demo.RunCluster(ctx, cfg)
		return &report, err
	})
}
