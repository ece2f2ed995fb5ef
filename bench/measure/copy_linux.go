package measure

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// Copy fills the embedded store of a node in steps. After each step, it stops the node, and
// measures gopush copy-store to an empty schema in PostgreSQL. If a key does not have its messages
// there, Copy returns the report with an error that wraps ErrFailed.
func Copy(ctx context.Context, cfg CopyConfig) (*CopyReport, error) {
	dir, err := os.MkdirTemp("", "gopush-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	db, server, err := startDatabase(ctx)
	if err != nil {
		return nil, err
	}
	defer server.stop()
	c := &copyRun{CopyConfig: cfg, dir: dir, db: db}
	report := &CopyReport{PerKey: cfg.PerKey, Size: cfg.Size}
	for i, keys := range cfg.Keys {
		step, err := c.measure(ctx, keys)
		if err != nil {
			return nil, fmt.Errorf("with %d keys: %w", keys, errors.Join(context.Cause(ctx), err))
		}
		report.Steps = append(report.Steps, step)
		report.Steps[i].TimeRatio = step.Seconds / report.Steps[0].Seconds
		if step.WrongKeys > 0 {
			return report, fmt.Errorf("%w: %d keys are wrong", ErrFailed, step.WrongKeys)
		}
	}
	return report, nil
}

// copyRun is a growing store, and the database to which it is copied.
type copyRun struct {
	CopyConfig
	dir    string
	db     *database
	filled int // number of keys in the store
}

func (c *copyRun) measure(ctx context.Context, keys int) (step CopyStep, err error) {
	c.progress(fmt.Sprintf("%d keys: filling", keys))
	if err := c.prepare(ctx, keys); err != nil {
		return step, err
	}
	c.progress(fmt.Sprintf("%d keys: copying", keys))
	cmd := exec.CommandContext(ctx, c.Binary, "copy-store", "--from", filepath.Join(c.dir, "old.toml"), "--to", filepath.Join(c.dir, "new.toml"))
	began := time.Now()
	if output, err := cmd.CombinedOutput(); err != nil {
		return step, fmt.Errorf("gopush copy-store: %w; it said: %s", err, output)
	}
	seconds, messages, state := time.Since(began).Seconds(), float64(keys*c.PerKey), cmd.ProcessState
	step = CopyStep{
		Keys: keys, Seconds: seconds, MessagesPerSecond: messages / seconds,
		CPU:     float64((state.UserTime() + state.SystemTime()).Microseconds()) / messages,
		PeakRSS: float64(state.SysUsage().(*syscall.Rusage).Maxrss) * 1024,
	}
	c.progress(fmt.Sprintf("%d keys: counting", keys))
	complete, err := c.db.queryInt(ctx, fmt.Sprintf(`SELECT count(*) FROM gopush.keys k
		JOIN (SELECT key_id FROM gopush.messages GROUP BY key_id HAVING count(*) = %d) m ON m.key_id = k.id`, c.PerKey))
	step.WrongKeys = max(keys-complete, complete-keys)
	return step, err
}

// prepare fills the source up to the given number of keys, empties the target, and writes the two
// configuration files.
func (c *copyRun) prepare(ctx context.Context, keys int) error {
	const free = "127.0.0.1:0"
	node, err := start(ctx, "ops", c.Binary, "serve", "--public", free, "--admin", free, "--ops", free,
		"--data", filepath.Join(c.dir, "data"), "--log-level", "warn", "--store-timeout", "1m", "--max-stored-per-key", "1000000")
	if err != nil {
		return err
	}

	const publishers = 8
	added := keys - c.filled
	err = runTogether(ctx, publishers, func(ctx context.Context, i int) error {
		return c.fill(ctx, node.Admin, c.filled+added*i/publishers, c.filled+added*(i+1)/publishers)
	})
	c.filled = keys
	node.stop()

	return errors.Join(err, c.db.exec(ctx, "DROP SCHEMA IF EXISTS gopush CASCADE"), c.db.settle(ctx),
		os.WriteFile(filepath.Join(c.dir, "old.toml"), fmt.Appendf(nil, "data = %q\n", filepath.Join(c.dir, "data")), 0o600),
		os.WriteFile(filepath.Join(c.dir, "new.toml"), fmt.Appendf(nil, "store = 'postgres'\npostgres.url = %q\n", c.db.url), 0o600))
}

// fill pushes the messages of the keys with the numbers first to end-1, for one batch of keys after
// the other.
func (c *copyRun) fill(ctx context.Context, admin string, first, end int) error {
	const batchSize = 64
	p, err := newPublisher(admin, streamWriter{}, batchSize)
	if err != nil {
		return err
	}
	defer p.close()
	defer context.AfterFunc(ctx, p.close)()

	random := rand.NewChaCha8([32]byte{byte(first)})
	for ; first < end; first += batchSize {
		var batch []push
		for key := first; key < min(first+batchSize, end); key++ {
			batch = append(batch, push{fmt.Sprintf("user%07d", key), newPayload(c.Size)})
		}
		for range c.PerKey {
			for i := range batch {
				randomize(batch[i].payload, random)
			}
			if err := p.push(batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// randomize puts random letters into a payload, so that a store cannot compress it to nothing.
func randomize(payload []byte, random *rand.ChaCha8) {
	letters := payload[paddingOffset : len(payload)-1]
	random.Read(letters)
	for i, b := range letters {
		letters[i] = 'a' + b&15
	}
}
