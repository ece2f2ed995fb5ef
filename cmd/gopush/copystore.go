package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/alecthomas/kong"

	"gopush/internal/base/sleep"
	"gopush/internal/config"
	"gopush/internal/config/stores"
	"gopush/internal/node"
	"gopush/internal/store/transfer"
)

type copyStoreCmd struct {
	From string `required:"" placeholder:"FILE" help:"Configuration file that specifies the store to read."`
	To   string `required:"" placeholder:"FILE" help:"Configuration file that specifies the store to write. The store must be empty."`

	from, to config.Config
}

// Help returns the text that is printed after the command's description.
func (*copyStoreCmd) Help() string {
	return `Copies between any two of the embedded store, Redis and PostgreSQL, and then compares the copy with the source. The source is not changed. Afterwards, clients resume where they left off. If the command is interrupted, run it again; until it has succeeded, no node starts on the new store.

Only the two files are read. GOPUSH_ environment variables are ignored, because they would apply to both stores. A file needs only the settings of its store.

    gopush copy-store --from old.toml --to new.toml
    gopush serve --config new.toml
`
}

// AfterApply reads the two files. It is called by kong.
func (c *copyStoreCmd) AfterApply() (err error) {
	if c.from, err = loadStoreConfig("--from", c.From); err != nil {
		return err
	}
	c.to, err = loadStoreConfig("--to", c.To)
	return err
}

func loadStoreConfig(flag, file string) (config.Config, error) {
	if strings.TrimSpace(file) == "" {
		return config.Config{}, fmt.Errorf("%s needs the name of a configuration file", flag)
	}
	cfg, err := config.Load([]string{"--config=" + file}, nil)
	if err != nil {
		return cfg, fmt.Errorf("%s (only the file is read, and no GOPUSH_ variable): %v", flag, err)
	}
	return cfg, nil
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// Run makes the copy.
func (c *copyStoreCmd) Run(ctx context.Context, app *kong.Kong) error {
	if c.from.Store == "pebble" && c.to.Store == "pebble" && isSameFile(c.from.Data, c.to.Data) {
		return fmt.Errorf("the source and the target are the same store, the folder %s", c.from.Data)
	}
	ctx, stop := cancelOnHangup(ctx)
	defer stop()
	fmt.Fprintf(app.Stderr, "from %s\nto   %s\n", stores.NewDriver(&c.from, stores.Env{}).Description, stores.NewDriver(&c.to, stores.Env{}).Description)
	progress := &copyProgress{out: app.Stderr, status: newStatusLine(app.Stderr)}
	began := time.Now()
	stopWatching := progress.watch(ctx)
	result, err := stores.Copy(ctx, &c.from, &c.to, newLogger(app.Stderr, "text", slog.LevelWarn), transfer.Config{Progress: progress.show, Limit: node.StoredLimit(&c.to)})
	stopWatching()
	progress.status.clear()
	if c.to.Store == "pebble" && progress.hasBegun {
		err = errors.Join(err, chownToDirOwner(c.to.Data))
	}
	if err != nil && ctx.Err() != nil {
		return errors.New("interrupted; run the command again to make the copy")
	}
	if err != nil {
		return err
	}
	if result.OverLimit > 0 {
		fmt.Fprintf(app.Stderr, "gopush: warning: the limits in %s allow fewer messages than are stored for %s; all were copied, but the next push to such a key removes its oldest messages, unless the default limit spares them for a consumer group\n",
			c.To, formatCount(result.OverLimit, "key"))
	}
	return printCopyResult(app.Stdout, result, time.Since(began))
}

func printCopyResult(w io.Writer, result transfer.Result, took time.Duration) error {
	text := fmt.Sprintf("copied and compared in %.1f s:\n", took.Seconds())
	if result.WasComplete {
		text = "the target already has a complete copy:\n"
	}
	for kind, n := range result.Counts {
		text += fmt.Sprintf("%12d %v\n", n, transfer.Kind(kind).Noun(n))
	}
	_, err := io.WriteString(w, text)
	return err
}

// logInterval is the time between two lines of progress if the output is no terminal.
const logInterval = 5 * time.Second

// copyProgress prints a line for each phase of a copy, and shows how far the phase has come.
type copyProgress struct {
	mu     sync.Mutex // guards all fields
	out    io.Writer
	status *statusLine

	hasBegun      bool
	began, logged time.Time // when the phase began, and when the last line was printed
	advanced      time.Time // when the copy last made progress
	copied        int64     // the number of all objects that were copied
}

// watch reports the times in which the copy makes no progress, until stop is called.
func (p *copyProgress) watch(ctx context.Context) (stop func()) {
	p.advanced = time.Now()
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for sleep.For(ctx, time.Second) == nil {
			p.showWaiting()
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

func (p *copyProgress) showWaiting() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if waited := time.Since(p.advanced); waited >= logInterval {
		p.printLocked(fmt.Sprintf("waiting for the source or the target (%.0f s)", waited.Seconds()))
	}
}

func (p *copyProgress) show(phase transfer.Phase, counts transfer.Counts) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanced = time.Now()
	var done int64
	for _, n := range counts {
		done += n
	}
	p.hasBegun = true
	if done == 0 {
		p.status.clear()
		fmt.Fprintln(p.out, [...]string{transfer.Clearing: "removing an unfinished copy", transfer.Copying: "copying", transfer.Comparing: "comparing"}[phase])
		p.began, p.logged = time.Now(), time.Now()
		return
	}
	keys, messages := int(counts[transfer.Keys]), int(counts[transfer.Messages])
	text := fmt.Sprintf("%s, %s, %s, %.0f a second", formatCount(keys, "key"), formatCount(messages, "message"),
		formatCount(int(done)-keys-messages, "other record"), float64(done)/max(time.Since(p.began).Seconds(), 1e-3))
	if phase == transfer.Copying {
		p.copied = done
	} else if p.copied > 0 {
		text += fmt.Sprintf(", %d %%", 100*done/p.copied)
	}
	p.printLocked(text)
}

func (p *copyProgress) printLocked(text string) {
	p.status.show("%s", text)
	if p.status.out == nil && time.Since(p.logged) >= logInterval {
		fmt.Fprintln(p.out, text)
		p.logged = time.Now()
	}
}
