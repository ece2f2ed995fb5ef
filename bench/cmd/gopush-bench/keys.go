package main

import (
	"context"
	"errors"
	"time"

	"github.com/alecthomas/kong"

	"gopush/bench/measure"
)

type keysCmd struct {
	commonFlags
	Keys     int           `short:"k" default:"1000000" help:"Number of keys. Each push goes to one of them at random."`
	InFlight int           `short:"p" default:"64" help:"Number of pushes in flight."`
	Batch    int           `default:"1" help:"Number of pushes per request. Each connection has one request in flight."`
	Size     int           `default:"128" help:"Size of a payload in bytes."`
	Duration time.Duration `default:"3s" help:"Duration of a run. Each run is preceded by a warm-up of a fifth of this time."`
	Pause    time.Duration `help:"Pause of each connection after a reply. With --in-flight 1, this measures a push to an idle server."`
}

// Help returns the text that is printed after the command's description.
func (*keysCmd) Help() string {
	return `Publishers push over HTTP to random keys that have no subscribers. By default, the server stores the messages in a new redis-server without persistence. --delay simulates the network between the server and its store. At the end, the stored messages of each key are counted and compared with the acknowledged pushes.

With --store postgres, each run also writes the same workload with plain INSERTs, through the same delay. Each INSERT has --batch rows, or 64 rows if the pushes are not batched. With --in-flight 1, each INSERT has one row, and the run also measures unstored pushes. It then compares the median reply time of a stored push with the sum of those of an INSERT and of an unstored push.

    gopush-bench keys --delay 1ms --subject gopush,centrifuge
    gopush-bench keys --delay 1ms --subject gopush,cluster-spread
    gopush-bench keys --delay 5ms --in-flight 1024
    gopush-bench keys --delay 1ms --in-flight 512 --batch 64 --store postgres
    gopush-bench keys --in-flight 1 --pause 2ms --store postgres
    gopush-bench keys --in-flight 1 --pause 2ms --subject gopush,other --other /usr/bin/gopush
`
}

// Validate checks the flags. It is called by kong.
func (b *keysCmd) Validate() error {
	if b.Store == measure.DefaultStore {
		b.Store = measure.InRedis
	}
	if b.Duration <= 0 || b.Pause < 0 {
		return errors.New("--duration must be positive, and --pause must not be negative")
	}
	return errors.Join(b.check(), checkAtLeast("keys", b.Keys, 1), checkAtLeast("in-flight", b.InFlight, 1),
		checkAtLeast("batch", b.Batch, 1), checkAtLeast("size", b.Size, measure.MinPayload))
}

// Run performs the measurement and prints the report.
func (b *keysCmd) Run(ctx context.Context, app *kong.Kong) error {
	return b.printReport(app, func(cfg measure.Config) (tableWriter, error) {
		return measure.Keys(ctx, measure.KeysConfig{
			Config: cfg, Keys: b.Keys, InFlight: b.InFlight, Batch: b.Batch, Size: b.Size, Duration: b.Duration, Pause: b.Pause,
		})
	})
}
