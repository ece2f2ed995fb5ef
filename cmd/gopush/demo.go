package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"

	"gopush/internal/cli/demo"
)

type demoCmd struct {
	File    string `arg:"" optional:"" type:"existingfile" help:"Text file to push line by line. Default: a text file found on this machine, such as the package list or a log, or else a generated text."`
	Devices int    `default:"1000" help:"Number of clients. Half of them use TCP, and half use WebSocket."`
	Rooms   int    `default:"10" help:"Number of keys. Each client subscribes to one key."`
	Lines   int    `default:"3000" help:"Maximum number of lines to push."`
	Rate    int    `default:"100" help:"Lines to push per second. Each line goes to every client. 0 means as fast as the node acknowledges the pushes."`
	Store   string `default:"pebble" enum:"pebble,memory" help:"Store of the node: pebble (on disk), or memory, to see which messages a crash loses without a disk."`
}

// Help returns the text that is printed after the command's description.
func (*demoCmd) Help() string {
	return `Starts a node in a temporary directory, connects the clients over real sockets and pushes every line of a text to every key. A third of the clients disconnect for a while. In the middle, the node is killed with kill -9 and started again. At the end, a table compares what the clients received with what was pushed. The command exits with 0 only if no message was lost, duplicated or reordered.

    gopush demo
    gopush demo --rate 0 --lines 10000 /var/log/syslog
    gopush demo --store memory
`
}

// Validate checks the flags. It is called by kong.
func (d *demoCmd) Validate() error {
	switch {
	case d.Rooms < 1 || d.Rooms > demo.MaxRooms:
		return fmt.Errorf("--rooms=%d: want 1 to %d", d.Rooms, demo.MaxRooms)
	case d.Devices < d.Rooms:
		return fmt.Errorf("--devices=%d: want at least one for each of %d keys (--rooms)", d.Devices, d.Rooms)
	case d.Lines < demo.MinLines:
		return fmt.Errorf("--lines=%d: want at least %d", d.Lines, demo.MinLines)
	case d.Rate < 0:
		return fmt.Errorf("--rate=%d: want at least 0", d.Rate)
	}
	return nil
}

// Run runs the demo. It cleans up even if its terminal or output pipe is closed.
func (d *demoCmd) Run(ctx context.Context, app *kong.Kong) error {
	return d.run(ctx, app, "demo", "its node", func(ctx context.Context, cfg demo.Config) (demoReport, error) {
		report, err := demo.Run(ctx, cfg)
		return &report, err
	})
}

type demoReport interface {
	Print(io.Writer) error
	Err() error
}

// run runs one of the demos and prints its report. Errors name the command, and the servers that it
// has stopped.
func (d *demoCmd) run(ctx context.Context, app *kong.Kong, command, servers string, run func(context.Context, demo.Config) (demoReport, error)) error {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	text, err := d.text(ctx)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	report, err := run(ctx, demo.Config{
		Text: text, Devices: d.Devices, Rooms: d.Rooms, Rate: d.Rate, Store: d.Store,
		Command: []string{self}, Out: app.Stdout, Terminal: isTerminal(app.Stdout),
	})
	if errors.Is(err, context.Canceled) {
		return fmt.Errorf("%s: interrupted; %s and its directory are gone", command, servers)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", command, err)
	}
	return errors.Join(report.Print(app.Stdout), report.Err())
}

func (d *demoCmd) text(ctx context.Context) (demo.Text, error) {
	if d.File != "" {
		return demo.ReadText(d.File, d.Lines)
	}
	return demo.SystemText(ctx, d.Lines)
}
