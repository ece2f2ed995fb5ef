package pebble

import (
	"context"
	"sync/atomic"
	"time"
)

// The sweeper normally works for 1/leastShare of each tick. While its scan is productive, it works
// for up to 1/mostShare of each tick. A scan is productive if removed items * worthwhile >=
// examined records; see looked.pays.
const (
	leastShare = 10
	mostShare  = 2
	worthwhile = 8
)

// After a scan, the sweeper pauses until the next message expires, but for at most maxRest.
//
// After an unproductive scan, the pause also lasts at least restPerRecord for each examined record.
// Examining a record takes about a microsecond. So if only a few messages expire, the sweeper uses
// less than 0.5 % of a core, regardless of the number of keys. While disk space is low, this
// minimum pause is divided by lowHurry.
const (
	maxRest       = time.Hour
	restPerRecord = 300 * time.Microsecond
	lowHurry      = 16
)

// soon is the time within which a message must expire to count as short-lived. Short-lived messages
// that are appended during a scan make the sweeper work faster.
const soon = time.Minute

// runSweeper checks the free space and removes expired data and old records, until the store is
// closed.
func (s *Store) runSweeper() {
	ticker := time.NewTicker(s.cfg.Tick)
	defer ticker.Stop()
	w := sweeper{store: s, budget: s.cfg.Tick / leastShare}
	for {
		select {
		case <-s.stop:
			return
		case <-ticker.C:
		}
		s.checkSpace()
		if err := w.work(context.Background()); err != nil {
			s.cfg.Log.Debug("sweep", "error", err)
		}
	}
}

// sweeper scans the store repeatedly. In its method names, a scan is called a walk.
type sweeper struct {
	store   *Store
	sweep                 // the current or last scan
	walking bool          // a scan is in progress
	hurries bool          // the scan is expected to be productive, perhaps only after many keys
	budget  time.Duration // working time in the next tick

	ended time.Time     // when the last scan ended
	rest  time.Duration // length of the pause after the last scan
}

// work continues the scan for a part of one tick, unless the sweeper is pausing.
func (w *sweeper) work(ctx context.Context) error {
	if err := w.store.sweepKnown(ctx); err != nil || !w.walking && w.rests() {
		return err
	}
	if err := w.beginWalk(ctx); err != nil {
		return err
	}
	before := w.looked
	done, err := w.walk(ctx, time.Now().Add(w.budget))
	w.hurries = w.hurries || w.mayPay()
	if now := (looked{w.seen - before.seen, w.found - before.found}); now.pays() || w.hurries {
		w.budget = min(2*w.budget, w.store.cfg.Tick/mostShare)
	} else {
		w.budget = w.store.cfg.Tick / leastShare
	}
	if done {
		w.endWalk()
	}
	return err
}

// walk continues the scan until it is complete or the given time is reached. Before the first scan,
// it counts the keys.
func (w *sweeper) walk(ctx context.Context, end time.Time) (done bool, err error) {
	for !done && err == nil && time.Now().Before(end) {
		if w.store.hasCounted() {
			done, err = w.store.sweepPage(ctx, &w.sweep)
		} else {
			err = w.store.countSome(ctx)
		}
	}
	return done, err
}

// beginWalk starts a scan unless one is in progress. It resets Store.short in a commit, so that
// every message is either seen by the scan or tracked by Store.short.
func (w *sweeper) beginWalk(ctx context.Context) error {
	if w.walking {
		return nil
	}
	w.hurries = w.pays() || w.mayPay()
	err := w.store.do(ctx, &op{entries: 1, lazy: true, apply: func(*commit) error {
		w.store.short.reset(w.store.cfg.Now().Add(soon))
		return nil
	}})
	if err == nil {
		w.walking, w.sweep = true, sweep{next: never, most: w.mostStored()}
	}
	return err
}

// mostStored returns how many messages per key the next scan keeps, or 0 for no limit. Normally
// appends enforce a lowered MaxStoredPerKey. A full disk allows no appends, so it would stay full
// unless the scan enforced the limit.
func (w *sweeper) mostStored() int64 {
	if w.store.low.Load() == nil || !w.store.exceeds.Swap(false) {
		return 0
	}
	return w.store.maxStored.Load()
}

func (w *sweeper) endWalk() {
	w.walking, w.ended, w.rest = false, time.Now(), 0
	if !w.pays() {
		w.rest = time.Duration(w.seen) * restPerRecord
	}
	w.store.short.until.Store(w.store.cfg.Now().Add(w.rest).UnixMilli())
}

// rests reports whether the sweeper should keep pausing. The pause ends early if enough short-lived
// messages were appended to make a scan productive.
func (w *sweeper) rests() bool {
	rest, rested := w.rest, time.Since(w.ended)
	if w.store.low.Load() != nil {
		if w.store.exceeds.Load() {
			return false
		}
		rest /= lowHurry
	}
	if rested < rest {
		return !w.mayPay()
	}
	return rested < maxRest && w.store.cfg.Now().UnixMilli() < min(w.next, w.store.short.first.Load())
}

// mayPay reports whether enough short-lived messages were appended to make the next scan
// productive.
func (w *sweeper) mayPay() bool {
	return looked{seen: w.seen, found: int(w.store.short.n.Load())}.pays()
}

// shortLived summarizes the expiry times of the messages appended since the last scan began. The
// fields first and n are written by the goroutine that commits.
type shortLived struct {
	first atomic.Int64 // earliest expiry, in Unix ms
	until atomic.Int64 // messages that expire before this time, in Unix ms, are short-lived
	n     atomic.Int64 // number of short-lived messages
}

func (s *shortLived) reset(until time.Time) {
	s.first.Store(never)
	s.until.Store(until.UnixMilli())
	s.n.Store(0)
}

func (s *shortLived) add(expires int64) {
	if expires < s.first.Load() {
		s.first.Store(expires)
	}
	if expires < s.until.Load() {
		s.n.Add(1)
	}
}
