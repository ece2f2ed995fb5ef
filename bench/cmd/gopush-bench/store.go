package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type storeCmd struct {
	commonFlags
	loadFlags
	Keys       int `short:"k" default:"1000" help:"Number of keys. The publishers push to them in round-robin order."`
	Publishers int `short:"p" default:"8" help:"Number of publishers. Each publisher has its own connection and keys, and keeps --batch pushes in flight."`
}

// Help returns the text that is printed after the command's description.
func (*storeCmd) Help() string {
	return `Publishers push with XADD to keys that have no subscribers. Each publisher writes a batch and waits for all replies before it writes the next batch. At the end, every key is read with XLEN and XRANGE, and every message is counted. --store selects whether a push is acknowledged when the message is in memory or when it is on disk.

    gopush-bench store --protocol streams --subject gopush,redis --store disk --batch 8
    gopush-bench store --protocol streams --subject gopush,redis --store memory -p 1
`
}

// Validate checks the flags. It is called by kong.
func (b *storeCmd) Validate() error {
	if b.Publishers > b.Keys {
		return fmt.Errorf("--publishers=%d: want at most %d, one for each key", b.Publishers, b.Keys)
	}
	return errors.Join(b.commonFlags.check(), b.loadFlags.check(), checkAtLeast("keys", b.Keys, 1), checkAtLeast("publishers", b.Publishers, 1))
}

// Run performs the measurement and prints the report.
func (b *storeCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		c := measure.StoreConfig{
			Config: cfg, Keys: b.Keys, Publishers: b.Publishers, Batch: b.Batch, Messages: b.Messages, Size: b.Size,
		}
		if c.Messages == 0 {
			c.Messages = 50_000
		}
		return measure.Stored(ctx, c)
	})
}
