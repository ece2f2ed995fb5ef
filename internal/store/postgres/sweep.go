package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/pg"
)

const (
	defaultSweepInterval = 5 * time.Second

	// sweepDelay is the least time from an append to the sweep that it asks for, so that one sweep
	// removes many short-lived messages of a key. sweep_time_v1 keeps the same time between sweeps.
	sweepDelay = time.Minute

	// These numbers limit one transaction of a sweep, because appends to its keys wait for it.
	sweepKeys           = 100
	sweepMessagesPerKey = 100
	sweepNames          = 2000

	// A node appends on several connections, so one connection cannot always keep up with it. A
	// sweep that needs more than sweepCallsAlone transactions goes on with a quarter of the pool.
	sweepCallsAlone     = 50
	maxSweepConnections = 4

	// While an old transaction is open, the indexes keep the entries of all that was swept. So a
	// sweep looks only at what has become due since sweepOverlap before the previous sweep. Once in
	// each fullSweepInterval, it looks at all, and finds what a node with a slow clock wrote.
	sweepOverlap      = 15 * time.Second
	fullSweepInterval = 10 * time.Minute
)

// sweeperState is written by sweeps, and read by the metrics.
type sweeperState struct {
	keys     atomic.Int64 // keys that this node has swept
	failures atomic.Int64
	// finished is the start of the last sweep that succeeded, or of the store, in Unix milliseconds.
	finished atomic.Int64
}

// Sweep removes all expired data immediately, without waiting for the background sweeper. It skips
// the data that is locked.
func (s *Store) Sweep(ctx context.Context) error { return s.sweep(ctx, 0) }

// sweepRegularly sweeps until ctx ends.
func (s *Store) sweepRegularly(ctx context.Context) {
	ticker := time.NewTicker(s.cfg.SweepInterval)
	defer ticker.Stop()
	var lastFull time.Time
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		from := s.sweeper.finished.Load() - sweepOverlap.Milliseconds()
		if failing || time.Since(lastFull) >= fullSweepInterval {
			from, lastFull = 0, time.Now()
		}
		err := s.sweep(ctx, from)
		if err != nil && ctx.Err() == nil {
			s.sweeper.failures.Add(1)
			if !failing {
				s.cfg.Log.Warn("cannot remove expired data from PostgreSQL", "error", err)
			}
		}
		failing = err != nil
	}
}

// sweep removes the data that has expired from the given time until now. A crash of the server may
// undo a sweep, which does no harm.
func (s *Store) sweep(ctx context.Context, from int64) error {
	now := s.now()
	keys, keysErr := s.sweepAll(ctx, "SELECT gopush.sweep_keys_v1($1, $2, $3, $4)", from, now, sweepKeys, sweepMessagesPerKey)
	s.sweeper.keys.Add(keys)
	_, namesErr := s.sweepAll(ctx, "SELECT gopush.sweep_idempotency_v1($1, $2, $3)", from, now, sweepNames)
	if err := errors.Join(keysErr, namesErr, s.sweepItems(ctx, from), s.sweepTokens(ctx, from)); err != nil {
		return fmt.Errorf("sweep: %w", err)
	}
	s.sweeper.finished.Store(now)
	return nil
}

// sweepAll repeats a statement until it returns 0, and returns the sum of its results.
func (s *Store) sweepAll(ctx context.Context, sql string, args ...any) (int64, error) {
	var total atomic.Int64
	repeat := func(times int) (isDone bool, err error) {
		for range times {
			var n int64
			if err := s.db.WriteVolatile(ctx, pg.Into(&n), sql, args...); err != nil || n == 0 {
				return true, err
			}
			total.Add(n)
		}
		return false, nil
	}
	if isDone, err := repeat(sweepCallsAlone); isDone {
		return total.Load(), err
	}
	errs := make([]error, min(max(s.db.Stats().Max/4, 1), maxSweepConnections))
	var workers sync.WaitGroup
	for i := range errs {
		workers.Go(func() { _, errs[i] = repeat(math.MaxInt) })
	}
	workers.Wait()
	return total.Load(), cmp.Or(errs...)
}
