package main

import (
	"context"
	"errors"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type deltasCmd struct {
	commonFlags
	Connections int `short:"n" default:"10000" help:"Number of subscribers. All of them subscribe to the same key."`
	Window      int `default:"1" help:"Number of messages in flight. With 1, a message is pushed when the previous message has been delivered."`
	Messages    int `short:"m" default:"50" help:"Number of messages per run."`
	Size        int `default:"4096" help:"Size of the document in bytes."`
}

// Help returns the text that is printed after the command's description.
func (*deltasCmd) Help() string {
	return `One publisher pushes versions of a JSON document in which one field changes. The subscribers use the Centrifuge protocol in JSON, ask for fossil deltas, and apply and verify each patch. The messages are stored, because the Centrifuge library needs its history for deltas, and are read back after each run. The column "bytes" shows what a subscriber reads per message.

    gopush-bench deltas --subject gopush,centrifuge
`
}

// Validate checks the flags. It is called by kong. The default store is memory, which is also that
// of the Centrifuge library.
func (b *deltasCmd) Validate() error {
	if b.Store == measure.DefaultStore {
		b.Store = measure.Memory
	}
	return errors.Join(b.checkWith(measure.Deltas), checkAtLeast("connections", b.Connections, 1), checkAtLeast("window", b.Window, 1),
		checkAtLeast("messages", b.Messages, 1), checkAtLeast("size", b.Size, measure.MinDocument))
}

// Run performs the measurement and prints the report.
func (b *deltasCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		return measure.Load(ctx, measure.LoadConfig{
			Config: cfg, Shared: true, Connections: b.Connections, Window: b.Window, Publishers: 1, Batch: 1,
			Messages: b.Messages, Size: b.Size, Expire: 3600,
		})
	})
}
