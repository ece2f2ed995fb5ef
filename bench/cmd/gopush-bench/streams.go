package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type streamsCmd struct {
	Load     measure.DurableLoad `arg:"" enum:"appends,read" help:"The workload: appends or read."`
	Subject  []string            `default:"gopush" enum:"gopush,push,other,reference,caddy" help:"Servers to measure, one after the other: gopush (one node), push (one node with stored pushes and Server-Sent Events instead of streams), other (the binary given with --other), reference (the npm package @durable-streams/server), caddy (the protocol's Caddy plugin). Run make peers-deps to install the last two, which always store on disk."`
	Other    string              `placeholder:"FILE" help:"Another gopush binary, such as an older version, to measure with --subject other."`
	Store    measure.Store       `default:"disk" enum:"memory,disk,redis,redis-disk,postgres" help:"Where gopush stores an append before it acknowledges it. The values are those of the other workloads."`
	Streams  int                 `short:"n" default:"500" help:"With appends: number of streams, each with one live reader."`
	Chunks   int                 `default:"3000" help:"With read: number of chunks in the short stream. The long stream has ten times as many."`
	Duration time.Duration       `default:"5s" help:"With appends: duration of a run, which is preceded by a warm-up of a fifth of this time."`
	Runs     int                 `default:"3" help:"Number of runs. The table shows medians."`
	JSON     bool                `name:"json" help:"Print the results of every run as JSON instead of a table."`
}

// Help returns the text that is printed after the command's description.
func (*streamsCmd) Help() string {
	return `Each chunk is a JSON string of 40 bytes, and is appended with a request of its own. A stream has one writer, which waits for each response. Live readers use Server-Sent Events. Every chunk is counted at its reader.

With appends, the writers append as fast as they can. With read, a short and a long stream are closed, and then read from the start.

    gopush-bench streams appends --subject gopush,push,reference,caddy
    gopush-bench streams read --subject gopush,reference,caddy
`
}

// Validate checks the flags. It is called by kong.
func (b *streamsCmd) Validate() error {
	switch {
	case slices.Contains(b.Subject, "other") != (b.Other != ""):
		return errors.New("to measure another binary, give --subject other and --other together")
	case b.Load == measure.ReadClosed && slices.Contains(b.Subject, "push"):
		return errors.New("--subject=push: the load read needs streams")
	case b.Duration <= 0:
		return fmt.Errorf("--duration=%s: want a positive time", b.Duration)
	}
	return errors.Join(checkAtLeast("streams", b.Streams, 2), checkAtLeast("chunks", b.Chunks, 1), checkAtLeast("runs", b.Runs, 1))
}

// Run performs the measurement and prints the report.
func (b *streamsCmd) Run(ctx context.Context, app *kong.Kong) error {
	flags := commonFlags{Other: b.Other, Store: b.Store, Runs: b.Runs, JSON: b.JSON}
	return flags.printReport(app, func(c measure.Config) (tableWriter, error) {
		c.Subjects = b.Subject
		return measure.Durable(ctx, measure.DurableConfig{Config: c, Load: b.Load, Streams: b.Streams, Chunks: b.Chunks, Duration: b.Duration})
	})
}
