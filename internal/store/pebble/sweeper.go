package pebble

import (
	"context"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
)

// The sweeper normally works for 1/idleTickDivisor of each tick. While its scan is productive, it
// works for up to 1/busyTickDivisor of each tick. A scan is productive if it removes at least one
// entry for every recordsPerRemoval records that it examines. Removing expired items takes up to
// 1/itemTickDivisor of a tick in addition.
const (
	idleTickDivisor   = 10
	busyTickDivisor   = 2
	itemTickDivisor   = 4
	recordsPerRemoval = 8
)

// After a scan, the sweeper pauses until the next message expires, but for at most maxSweepPause.
//
// After an unproductive scan, the pause also lasts at least pausePerRecord for each examined
// record. Examining a record takes about a microsecond. So if only a few messages expire, the
// sweeper uses less than 0.5 % of a core, regardless of the number of keys. While disk space is
// low, this minimum pause is divided by lowSpaceSpeedup.
const (
	maxSweepPause   = time.Hour
	pausePerRecord  = 300 * time.Microsecond
	lowSpaceSpeedup = 16
)

// shortLifetime is the time within which a message must expire to count as short-lived. Short-lived
// messages that are appended during a scan make the sweeper work faster.
const shortLifetime = time.Minute

// sweeper scans the store repeatedly.
type sweeper struct {
	engine
	messages *messageStore

	sweepScan       // the current or last scan
	isScanning bool // a scan is in progress
	// the scan is expected to find much to remove, although perhaps only in later keys
	expectsWork bool
	budget      time.Duration // how long the sweeper may work in the next tick

	ended time.Time     // when the last scan ended
	pause time.Duration // length of the pause after the last scan
}

// run checks the free space and removes expired data and old records, until the store is closed.
func (w *sweeper) run() {
	w.budget = w.cfg.Tick / idleTickDivisor
	items := itemSweeper{engine: w.engine}
	for range sleep.Ticks(w.commits.closing, w.cfg.Tick) {
		w.disk.checkSpace()
		if err := w.runTick(context.Background()); err != nil {
			w.cfg.Log.Debug("sweep", "error", err)
		}
		if err := items.sweepUntil(context.Background(), time.Now().Add(w.cfg.Tick/itemTickDivisor)); err != nil {
			w.cfg.Log.Debug("sweep items", "error", err)
		}
	}
}

// runTick continues the scan for a part of one tick, unless the sweeper is pausing.
func (w *sweeper) runTick(ctx context.Context) error {
	now := w.cfg.Now()
	if err := w.sweepIdemKeys(ctx, now); err != nil || !w.isScanning && w.isPausing(now) {
		return err
	}
	if err := w.beginScan(ctx); err != nil {
		return err
	}
	before := w.scanCounts
	done, err := w.continueScan(ctx, time.Now().Add(w.budget))
	w.expectsWork = w.expectsWork || w.mayBeProductive()
	if step := (scanCounts{w.examined - before.examined, w.removed - before.removed}); step.isProductive() || w.expectsWork {
		w.budget = min(2*w.budget, w.cfg.Tick/busyTickDivisor)
	} else {
		w.budget = w.cfg.Tick / idleTickDivisor
	}
	if done {
		w.endScan()
	}
	return err
}

// continueScan continues the scan until it is complete or the given time is reached. Before the
// first scan, it counts the keys.
func (w *sweeper) continueScan(ctx context.Context, end time.Time) (done bool, err error) {
	for !done && err == nil && time.Now().Before(end) {
		if w.messages.isCountComplete() {
			done, err = w.sweepNextPage(ctx)
		} else {
			err = w.messages.countNextPage(ctx)
		}
	}
	return done, err
}

// beginScan starts a scan unless one is in progress. It resets messageStore.shortLived in a commit,
// so that every message is either seen by the scan or tracked there.
func (w *sweeper) beginScan(ctx context.Context) error {
	if w.isScanning {
		return nil
	}
	w.expectsWork = w.isProductive() || w.mayBeProductive()
	err := w.commits.do(ctx, &op{entries: 1, noSync: true, apply: func(*commit) error {
		w.messages.shortLived.reset(w.cfg.Now().Add(shortLifetime))
		return nil
	}})
	if err == nil {
		w.isScanning, w.sweepScan = true, sweepScan{nextExpiry: never, maxStored: w.limitToEnforce()}
	}
	return err
}

// limitToEnforce returns how many messages per key the next scan keeps, or 0 for no limit. Normally
// appends enforce a lowered MaxStoredPerKey. A full disk allows no appends, so it would stay full
// unless the scan enforced the limit.
func (w *sweeper) limitToEnforce() int64 {
	if w.disk.lowSpaceErr.Load() == nil || !w.messages.limitChanged.Swap(false) {
		return 0
	}
	// The scan reads no groups, so it must assume that each key has a backlog.
	return max(w.messages.maxStored.Load(), int64(w.messages.sparing.Limit()))
}

func (w *sweeper) endScan() {
	w.isScanning, w.ended, w.pause = false, time.Now(), 0
	if !w.isProductive() {
		w.pause = time.Duration(w.examined) * pausePerRecord
	}
	w.messages.shortLived.threshold.Store(w.cfg.Now().Add(w.pause).UnixMilli())
}

// isPausing reports whether the sweeper should keep pausing. The pause ends early if enough
// short-lived messages were appended to make a scan productive.
func (w *sweeper) isPausing(now time.Time) bool {
	pause, paused := w.pause, time.Since(w.ended)
	if w.disk.lowSpaceErr.Load() != nil {
		if w.messages.limitChanged.Load() {
			return false
		}
		pause /= lowSpaceSpeedup
	}
	if paused < pause {
		return !w.mayBeProductive()
	}
	return paused < maxSweepPause && now.UnixMilli() < min(w.nextExpiry, w.messages.shortLived.firstExpiry.Load())
}

// mayBeProductive reports whether enough short-lived messages were appended to make the next scan
// productive.
func (w *sweeper) mayBeProductive() bool {
	return scanCounts{examined: w.examined, removed: int(w.messages.shortLived.n.Load())}.isProductive()
}

// shortLived summarizes the expiry times of the messages appended since the last scan began. The
// fields firstExpiry and n are written by the goroutine that commits.
type shortLived struct {
	firstExpiry atomic.Int64 // earliest expiry, in Unix ms
	threshold   atomic.Int64 // messages that expire before this time, in Unix ms, are short-lived
	n           atomic.Int64 // number of short-lived messages
}

func (s *shortLived) reset(until time.Time) {
	s.firstExpiry.Store(never)
	s.threshold.Store(until.UnixMilli())
	s.n.Store(0)
}

func (s *shortLived) add(expires int64) {
	if expires < s.firstExpiry.Load() {
		s.firstExpiry.Store(expires)
	}
	if expires < s.threshold.Load() {
		s.n.Add(1)
	}
}
