package userkeys

import (
	"context"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/feature/events"
	"gopush/internal/peers"
	"gopush/internal/store"
)

const (
	// restFactor is the pause after a page of the sweep, as a multiple of the time for that page.
	restFactor = 3
	// retryDelay is the pause after a failure of the sweep or the scan.
	retryDelay = 5 * time.Second
)

// A sweeper removes the entries of keys whose data has expired or was deleted. It runs on the
// leader.
type sweeper struct {
	index     *Index
	lastEnded time.Time // zero until the progress has been read
	set       int
	from      string
}

func (s *sweeper) run(ctx context.Context) {
	peers.Lead(ctx, s.index.cfg.Nodes, events.Key, peers.Duty{Work: s.work, StandBy: func(context.Context) time.Duration {
		*s = sweeper{index: s.index}
		return sleep.Aligned(tick)
	}})
}

func (s *sweeper) work(ctx context.Context) (pause time.Duration) {
	cfg, began := &s.index.cfg, time.Now()
	var err error
	switch {
	case !s.index.scanner.mayHaveEntries():
		return sleep.Aligned(tick)
	case s.lastEnded.IsZero():
		err = s.load(ctx)
	case cfg.Now().Sub(s.lastEnded).Abs() < max(cfg.SweepInterval(), tick):
		return sleep.Aligned(tick)
	default:
		err = s.sweepPage(ctx)
	}
	if err != nil {
		cfg.Log.Debug("the sweep of the index of users' keys is delayed", "err", err)
		return retryDelay
	}
	return restFactor * time.Since(began)
}

func (s *sweeper) load(ctx context.Context) error {
	var p sweepProgress
	found, err := s.index.readProgress(ctx, sweepName, &p)
	if err != nil {
		return err
	}
	if found == nil {
		s.lastEnded = s.index.cfg.Now()
		return s.save(ctx)
	}
	s.lastEnded, s.set = time.UnixMilli(p.LastEnded), p.Set
	return nil
}

// sweepProgress is the stored state of the sweep. It names no entry, because that would reveal a
// key.
type sweepProgress struct {
	LastEnded int64 `json:"last_ended"` // in Unix milliseconds
	Set       int   `json:"set"`        // the set with which another leader continues
}

func (s *sweeper) save(ctx context.Context) error {
	return s.index.saveProgress(ctx, sweepName, 0, sweepProgress{s.lastEnded.UnixMilli(), s.set})
}

func (s *sweeper) sweepPage(ctx context.Context) error {
	x := s.index
	entries, err := x.items.ListItems(ctx, entrySet(s.set), s.from, "", batchKeys)
	if err != nil {
		return err
	}
	// removeUnused also checks the keys, but only after it has evicted them from the caches of all
	// nodes. Checking them first avoids evicting the keys that are in use.
	unused, err := x.unused(ctx, keysOf(entries))
	if err != nil {
		return err
	}
	if err := x.removeUnused(ctx, selectEntries(entries, unused)); err != nil {
		return err
	}
	if len(entries) == batchKeys {
		s.from = store.NameAfter(entries[batchKeys-1].Name)
		return nil
	}
	wasLarge := s.from != ""
	s.set, s.from = s.set+1, ""
	if s.set >= entrySets {
		s.set, s.lastEnded = 0, x.cfg.Now()
	} else if !wasLarge {
		return nil
	}
	return s.save(ctx)
}
