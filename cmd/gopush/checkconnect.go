package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"gopush/internal/config"
	"gopush/internal/config/stores"
	"gopush/internal/feature/outbox"
	"gopush/internal/store"
)

// databaseTimeout limits the trial of one database. A hosted database may have to wake up first.
const databaseTimeout = 30 * time.Second

// checkDatabases tries the databases of cfg, and writes a verdict for each. It returns an error if
// gopush cannot work with one of them.
func checkDatabases(ctx context.Context, w io.Writer, cfg *config.Config) error {
	var errs []error
	report := &databaseReport{w: w}
	if cfg.Store == "redis" || cfg.Store == "postgres" {
		errs = append(errs, report.check(ctx, "store ("+cfg.Store+")", func(ctx context.Context) ([]store.Finding, error) {
			return stores.Probe(ctx, cfg)
		}))
	} else {
		fmt.Fprintln(w, "The settings are valid, and the store has no server to connect to.")
	}
	if cfg.PostgresOutbox {
		reader := stores.OutboxReader(cfg)
		if errors.Join(errs...) != nil {
			// The value of adopt_store that the outbox would advise builds on the value that the
			// store advises. So the outbox's environment is checked only once the store has passed.
			reader.Secrets = nil
		}
		errs = append(errs, report.check(ctx, "outbox", func(ctx context.Context) ([]store.Finding, error) {
			return outbox.Probe(ctx, cfg.Postgres(), reader)
		}))
	}
	return errors.Join(errs...)
}

// A databaseReport writes verdicts. The store and the outbox can share a database, so it writes each
// finding only once.
type databaseReport struct {
	w       io.Writer
	written []store.Finding
}

func (r *databaseReport) check(ctx context.Context, name string, probe func(context.Context) ([]store.Finding, error)) error {
	ctx, cancel := context.WithTimeout(ctx, databaseTimeout)
	defer cancel()
	findings, err := probe(ctx)
	if err != nil {
		// The cause is not wrapped, because store.ErrIncompatible would change the exit code.
		return fmt.Errorf("the %s does not work: %v", name, err)
	}
	fresh := slices.DeleteFunc(slices.Clone(findings), func(f store.Finding) bool { return slices.Contains(r.written, f) })
	r.written = append(r.written, fresh...)
	switch {
	case len(findings) == 0:
		fmt.Fprintf(r.w, "The %s works, and no weaker guarantee was found.\n", name)
	case len(fresh) == 0:
		fmt.Fprintf(r.w, "The %s works, with no further limits.\n", name)
	default:
		fmt.Fprintf(r.w, "The %s works, with these limits:\n", name)
	}
	for _, f := range fresh {
		fmt.Fprintln(r.w, "  -", f.Problem)
		if f.Advice != "" {
			fmt.Fprintln(r.w, "    What to change:", f.Advice)
		}
	}
	return nil
}
