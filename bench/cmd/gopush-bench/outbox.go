package main

import (
	"context"
	"errors"
	"time"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type outboxCmd struct {
	Store    measure.Store `default:"postgres" enum:"postgres,disk,memory" help:"Store of the node: postgres (the database that has the outbox), disk or memory."`
	Clients  int           `short:"p" default:"16" help:"Number of database connections that commit, each with one transaction in flight."`
	Keys     int           `short:"k" default:"10000" help:"Number of keys. Each transaction chooses one of them at random."`
	Delay    time.Duration `help:"Delay that a proxy adds to each round trip to PostgreSQL, for the clients and the node."`
	Messages int           `short:"m" default:"100" help:"Number of messages whose time from commit to subscriber is measured."`
	Pause    time.Duration `default:"200ms" help:"Mean pause before each of those messages, in which the node is idle."`
	Size     int           `default:"128" help:"Size of a payload in bytes."`
	Runs     int           `default:"3" help:"Number of rounds in which a workload and its baseline are measured. Their order alternates."`
	Duration time.Duration `default:"3s" help:"Duration of a workload in one round. It is preceded by a warm-up of a fifth of this time."`
	JSON     bool          `name:"json" help:"Print the results as JSON, and the stages to standard error."`
}

// Help returns the text that is printed after the command's description.
func (*outboxCmd) Help() string {
	return `Starts PostgreSQL with fsync on, and a node that reads the outbox. PostgreSQL's server programs must be installed. The command first measures the time from sending a transaction that calls gopush.push until a subscriber has the message. It then compares the rate of such transactions with transactions that insert one row into a plain table, and watches the backlog of the outbox. At the end, the stored messages of each key are counted and compared with the commits.

    gopush-bench outbox
    gopush-bench outbox --store disk --delay 1ms
`
}

// Validate checks the flags. It is called by kong.
func (b *outboxCmd) Validate() error {
	if b.Pause <= 0 || b.Duration < time.Millisecond || b.Delay < 0 {
		return errors.New("--pause must be positive, --duration must be at least 1ms, and --delay must not be negative")
	}
	return errors.Join(checkAtLeast("runs", b.Runs, 1), checkAtLeast("size", b.Size, measure.MinPayload),
		checkAtLeast("clients", b.Clients, 1), checkAtLeast("keys", b.Keys, 1), checkAtLeast("messages", b.Messages, 1))
}

// Run performs the measurement. It prints the figures of each stage as soon as the stage ends, and
// then the report.
func (b *outboxCmd) Run(ctx context.Context, app *kong.Kong) error {
	flags := commonFlags{Store: b.Store, Delay: b.Delay, Runs: b.Runs, JSON: b.JSON}
	c, _, err := flags.config(app)
	if err != nil {
		return err
	}
	live := app.Stdout
	if b.JSON {
		live = app.Stderr
	}

	report, err := measure.Outbox(ctx, measure.OutboxConfig{
		Config: c, Clients: b.Clients, Keys: b.Keys, Size: b.Size, Duration: b.Duration,
		Messages: b.Messages, Pause: b.Pause, Live: live,
	})
	return flags.print(app.Stdout, report, err)
}
