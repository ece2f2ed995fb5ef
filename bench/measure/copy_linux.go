package bench

import (
	"context"
	"errors"
	"fmt"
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
	c := &copyRun{growRun{GrowConfig: GrowConfig{Config: cfg.Config, PerKey: cfg.PerKey, Size: cfg.Size}, dir: dir}, db}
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
	growRun
	db *database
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
	if err := c.start(ctx); err != nil {
		return err
	}
	err := c.fill(ctx, &GrowStep{Keys: keys})
	c.node.stop()
	return errors.Join(err, c.db.exec(ctx, "DROP SCHEMA IF EXISTS gopush CASCADE"), c.db.settle(ctx),
		os.WriteFile(filepath.Join(c.dir, "old.toml"), fmt.Appendf(nil, "data = %q\n", filepath.Join(c.dir, "data")), 0o600),
		os.WriteFile(filepath.Join(c.dir, "new.toml"), fmt.Appendf(nil, "store = 'postgres'\npostgres.url = %q\n", c.db.url), 0o600))
}
