package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type idleCmd struct {
	commonFlags
	Steps []int `default:"2000,6000,10000,14000,18000" help:"Connection counts at which memory use is measured. The result is the increase per connection between the first and the last count."`
}

// Help returns the text that is printed after the command's description.
func (*idleCmd) Help() string {
	return `Each connection subscribes to its own key and then stays idle. The server's resident memory is read when it has been stable for 5 seconds, or at the latest 12 seconds after the last connection was opened. At the end, one message is pushed to each connection to verify that all of them are still subscribed.

    gopush-bench idle --protocol tcp,ws
    gopush-bench idle --steps 1000,10000 --runs 1
`
}

// Validate checks the flags. It is called by kong.
func (b *idleCmd) Validate() error {
	if len(b.Steps) < 2 || b.Steps[0] < 1 || !slices.IsSorted(b.Steps) || b.Steps[0] == b.Steps[len(b.Steps)-1] {
		return fmt.Errorf("--steps=%v: want at least two numbers in ascending order", b.Steps)
	}
	return b.commonFlags.check()
}

// Run performs the measurement and prints the report.
func (b *idleCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		return measure.Idle(ctx, measure.IdleConfig{Config: cfg, Steps: b.Steps})
	})
}

type connectCmd struct {
	commonFlags
	Connections int     `short:"n" default:"10000" help:"Number of subscribers, each with its own key."`
	Rate        float64 `placeholder:"N" help:"Connections per second. Default: as many as possible, 256 at a time."`
}

// Help returns the text that is printed after the command's description.
func (*connectCmd) Help() string {
	return `CPU time and latency cover both accepting the connection and subscribing. With --rate, latency counts from the time for which the connection was scheduled. At the end, one message is pushed to each connection to verify that all of them are subscribed.

    gopush-bench connect --protocol tcp,ws --subject gopush,redis
    gopush-bench connect -n 15000 --rate 5000
`
}

// Validate checks the flags. It is called by kong.
func (b *connectCmd) Validate() error {
	if err := checkRate(b.Rate, "connections"); err != nil {
		return err
	}
	return errors.Join(b.commonFlags.check(), checkAtLeast("connections", b.Connections, 1))
}

// Run performs the measurement and prints the report.
func (b *connectCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		return measure.Connect(ctx, measure.ConnectConfig{Config: cfg, Connections: b.Connections, Rate: b.Rate})
	})
}

type resumeCmd struct {
	commonFlags
	Connections int `short:"n" default:"15000" help:"Number of subscribers, each with its own key."`
	Backlog     int `short:"b" default:"10" help:"Number of messages that each subscriber has missed."`
	Size        int `default:"128" help:"Size of a payload in bytes."`
}

// Help returns the text that is printed after the command's description.
func (*resumeCmd) Help() string {
	return `All clients receive one message and disconnect. While they are offline, the backlog is pushed and stored. Then all clients reconnect at the same time. The measurement ends when the last client has received all of its messages.

    gopush-bench resume
    gopush-bench resume -n 2000 --backlog 100 --protocol ws
`
}

// Validate checks the flags. It is called by kong.
func (b *resumeCmd) Validate() error {
	return errors.Join(b.commonFlags.check(), checkAtLeast("connections", b.Connections, 1),
		checkAtLeast("backlog", b.Backlog, 1), checkAtLeast("size", b.Size, measure.MinPayload))
}

// Run performs the measurement and prints the report.
func (b *resumeCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		return measure.Resume(ctx, measure.ResumeConfig{
			Config: cfg, Connections: b.Connections, Backlog: b.Backlog, Size: b.Size,
		})
	})
}

type workerCmd struct{}

// Run executes the commands that the parent process sends on standard input.
func (*workerCmd) Run(ctx context.Context, app *kong.Kong) error {
	return measure.RunWorker(ctx, os.Stdin, app.Stdout)
}
