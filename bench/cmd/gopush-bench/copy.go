package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type copyCmd struct {
	Keys   []int `default:"100000,1000000" help:"Key counts at which to measure, in ascending order."`
	PerKey int   `default:"10" help:"Number of messages per key."`
	Size   int   `default:"128" help:"Size of a payload in bytes."`
	JSON   bool  `name:"json" help:"Print the results as JSON instead of a table."`
}

// Help returns the text that is printed after the command's description.
func (*copyCmd) Help() string {
	return `Fills the embedded store of a new node in a temporary directory (below TMPDIR), and starts PostgreSQL with fsync on. PostgreSQL's server programs must be installed. At each step, the command stops the node, runs gopush copy-store to an empty schema, and counts the messages of every key there. The time and the peak memory are those of the whole run of gopush copy-store, including its comparison. With the defaults, this takes about seven minutes and needs 15 GiB of disk space.

    gopush-bench copy
    gopush-bench copy --keys 2000,20000
`
}

// Validate checks the flags. It is called by kong.
func (b *copyCmd) Validate() error {
	if len(b.Keys) == 0 || b.Keys[0] < 1 || !slices.IsSorted(b.Keys) {
		return fmt.Errorf("--keys=%v: want positive numbers in ascending order", b.Keys)
	}
	return errors.Join(checkAtLeast("per-key", b.PerKey, 1), checkAtLeast("size", b.Size, measure.MinPayload))
}

// Run performs the measurement and prints the report.
func (b *copyCmd) Run(ctx context.Context, app *kong.Kong) error {
	flags := commonFlags{Runs: 1, JSON: b.JSON}
	return flags.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		return measure.Copy(ctx, measure.CopyConfig{Config: cfg, Keys: b.Keys, PerKey: b.PerKey, Size: b.Size})
	})
}
