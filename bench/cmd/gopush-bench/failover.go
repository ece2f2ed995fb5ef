package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
	"gopush/internal/config"
)

type failoverCmd struct {
	Registry       []string        `default:"store" enum:"store,static,zookeeper,etcd" help:"Registries to measure, one after the other: store, static, zookeeper, etcd. ZooKeeper and etcd must be installed."`
	End            []string        `default:"kill,term" enum:"kill,term" help:"Signals with which to stop the node, one after the other: kill (SIGKILL), term (SIGTERM)."`
	SessionTimeout config.Duration `default:"6s" help:"Time without contact after which the registry removes a node."`
	Nodes          int             `default:"3" help:"Number of nodes in the cluster."`
	Connections    int             `short:"n" default:"5000" help:"Number of subscribers, each with its own key. All subscribers connect to the node that will be stopped, which owns their keys."`
	Publishers     int             `short:"p" default:"16" help:"Number of publishers. All of them push to a node that keeps running."`
	Size           int             `default:"128" help:"Size of a payload in bytes."`
	Runs           int             `default:"3" help:"Number of runs. The table shows medians."`
	JSON           bool            `name:"json" help:"Print the results of every run as JSON instead of a table."`
}

// Help returns the text that is printed after the command's description.
func (*failoverCmd) Help() string {
	return `Starts a cluster with its own redis-server. All clients connect to one node, which owns all of their keys. Publishers continuously push stored messages to these keys through another node, and wait for the acknowledgement of each push. Then the clients' node is stopped. The command reports four times, each counted from the signal: until all clients have resumed on other nodes, until every publisher has had a push acknowledged again, until every key has had a push acknowledged again, and until every client has received all messages. It also counts the pushes that were refused, and those with an unknown outcome, which the stopped node had already received. Every message is counted at every client.

    gopush-bench failover
    gopush-bench failover --registry store,static,zookeeper,etcd --session-timeout 4s
    gopush-bench failover -n 500 --end term
`
}

// Validate checks the flags. It is called by kong.
func (b *failoverCmd) Validate() error {
	if b.Publishers > b.Connections {
		return fmt.Errorf("--publishers=%d: want at most %d, one for each key", b.Publishers, b.Connections)
	}
	if time.Duration(b.SessionTimeout) < time.Second {
		return fmt.Errorf("--session-timeout=%v: want at least 1s", time.Duration(b.SessionTimeout))
	}
	return errors.Join(checkAtLeast("runs", b.Runs, 1), checkAtLeast("nodes", b.Nodes, 2), checkAtLeast("connections", b.Connections, 1),
		checkAtLeast("publishers", b.Publishers, 1), checkAtLeast("size", b.Size, measure.MinPayload))
}

// Run performs the measurement and prints the report.
func (b *failoverCmd) Run(ctx context.Context, app *kong.Kong) error {
	flags := commonFlags{Runs: b.Runs, Nodes: b.Nodes, JSON: b.JSON}
	return flags.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		return measure.Failover(ctx, measure.FailoverConfig{
			Config: cfg, Registries: b.Registry, StopMethods: b.End, Session: time.Duration(b.SessionTimeout),
			Connections: b.Connections, Publishers: b.Publishers, Size: b.Size,
		})
	})
}
