package main

import (
	"context"
	"errors"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

// oneKeyFlags holds the flags that the loads for deltas and for filters have in common.
type oneKeyFlags struct {
	commonFlags
	Connections int `short:"n" default:"10000" help:"Number of subscribers. All of them subscribe to the same key."`
	Window      int `default:"1" help:"Number of messages in flight. With 1, a message is pushed when the previous message has been delivered."`
}

// checkWith validates the flags, and selects the protocol p. The default store is memory, which is
// also that of the Centrifuge library.
func (f *oneKeyFlags) checkWith(p measure.Protocol, minConnections int) error {
	if f.Store == measure.DefaultStore {
		f.Store = measure.Memory
	}
	return errors.Join(f.commonFlags.checkWith(p), checkAtLeast("connections", f.Connections, minConnections), checkAtLeast("window", f.Window, 1))
}

// measure completes the load c with the flags, measures it and prints the report.
func (f *oneKeyFlags) measure(ctx context.Context, app *kong.Kong, c measure.LoadConfig) error {
	return f.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		c.Config, c.Shared, c.Connections, c.Window, c.Publishers, c.Batch = cfg, true, f.Connections, f.Window, 1, 1
		return measure.Load(ctx, c)
	})
}

type deltasCmd struct {
	oneKeyFlags
	Messages int `short:"m" default:"50" help:"Number of messages per run."`
	Size     int `default:"4096" help:"Size of the document in bytes."`
}

// Help returns the text that is printed after the command's description.
func (*deltasCmd) Help() string {
	return `One publisher pushes versions of a JSON document in which one field changes. The subscribers use the Centrifuge protocol in JSON, ask for fossil deltas, and apply and verify each patch. The messages are stored, because the Centrifuge library needs its history for deltas, and are read back after each run. The column "bytes" shows what a subscriber reads per message.

    gopush-bench deltas --subject gopush,centrifuge
`
}

// Validate checks the flags. It is called by kong.
func (b *deltasCmd) Validate() error {
	return errors.Join(b.checkWith(measure.Deltas, 1), checkAtLeast("messages", b.Messages, 1), checkAtLeast("size", b.Size, measure.MinDocument))
}

// Run performs the measurement and prints the report.
func (b *deltasCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.measure(ctx, app, measure.LoadConfig{Messages: b.Messages, Size: b.Size, Expire: 3600})
}

type filtersCmd struct {
	oneKeyFlags
	Messages int `short:"m" default:"2000" help:"Number of messages per run."`
	Size     int `default:"128" help:"Size of a payload in bytes."`
	Expire   int `placeholder:"SECONDS" help:"Store the messages for this time, and read them back at the end. Default: do not store them."`
}

// Help returns the text that is printed after the command's description.
func (*filtersCmd) Help() string {
	return `The subscribers use the Centrifuge protocol in JSON, and have 100 different tag filters. One publisher pushes messages that each pass one of the filters, in turn. Every subscriber must get exactly the messages that pass its filter.

    gopush-bench filters --subject gopush,centrifuge
`
}

// Validate checks the flags. It is called by kong.
func (b *filtersCmd) Validate() error {
	return errors.Join(b.checkWith(measure.Filters, measure.FilterCount*max(b.Processes, 1)),
		checkAtLeast("messages", b.Messages, 1), checkAtLeast("size", b.Size, measure.MinPayload), checkAtLeast("expire", b.Expire, 0))
}

// Run performs the measurement and prints the report.
func (b *filtersCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.measure(ctx, app, measure.LoadConfig{Messages: b.Messages, Size: b.Size, Expire: b.Expire})
}
