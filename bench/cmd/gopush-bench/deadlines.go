package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type deadlinesCmd struct {
	commonFlags
	Keys int           `short:"k" default:"100000" help:"Number of keys, each with one deadline."`
	Lead time.Duration `default:"40s" help:"Time from the first measured push until the deadlines. If the pushes take longer, the deadlines are spread over more than a second, and the CPU times of the pushes include the work for events."`
}

// Help returns the text that is printed after the command's description.
func (*deadlinesCmd) Help() string {
	return `Each key has a user with a position, and no subscriber. 64 publishers push one message without and one with wake_after to each key, and the CPU times are compared. Nobody acknowledges, so each key must cause one event that lists its user. While the deadlines pass, 200 stored messages per second are pushed to other keys, and their delay is measured.

    gopush-bench deadlines --runs 1
`
}

// Validate checks the flags. It is called by kong.
func (b *deadlinesCmd) Validate() error {
	if b.Lead <= 0 {
		return fmt.Errorf("--lead=%s: want a positive duration", b.Lead)
	}
	return errors.Join(b.checkWith(measure.Devices), checkAtLeast("keys", b.Keys, 1))
}

// Run performs the measurement and prints the report.
func (b *deadlinesCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(c measure.Config) (tableWriter, error) {
		return measure.Deadlines(ctx, measure.DeadlinesConfig{Config: c, Keys: b.Keys, Lead: b.Lead})
	})
}
