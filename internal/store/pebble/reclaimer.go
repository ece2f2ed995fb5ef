package pebble

import (
	"bytes"
	"context"
	"slices"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/base/sleep"
)

// reclaimer compacts tables after much data was removed.
type reclaimer struct{ engine }

// Removed data occupies disk space until pebble compacts its tables with the tables that hold the
// tombstones. Pebble compacts only as new data is written. Writes may stop, because the disk is
// full or there are no pushes. A background goroutine, the reclaimer, then starts the compaction:
//
//	enough was removed ─> flush memtables, end journals ─> much garbage? ─> compact range by range
const (
	// minReclaimBytes is how many bytes must have been removed before the reclaimer acts, unless
	// disk space is low.
	minReclaimBytes = 32 << 20

	// The reclaimer compacts only if at least 1/garbageShare of the table data is garbage, because
	// a compaction has to rewrite all remaining data. It relies on pebble's estimate of the
	// garbage, which is often only half of the true amount.
	garbageShare      = 6
	garbageShareIfLow = 32 // replaces garbageShare while disk space is low

	// Pebble's estimate is far too low if the removed messages were larger than the average entry.
	// So the reclaimer also compacts if the data has shrunk by 1/shrinkageShare of the table data,
	// or by 1/garbageShareIfLow while disk space is low. A store whose new messages replace old
	// ones does not shrink, and is left to pebble.
	shrinkageShare = 3

	// reclaimRangeBytes is the approximate number of bytes compacted at a time. The new tables need
	// space before the old ones are deleted.
	reclaimRangeBytes = 32 << 20
)

// countRemoved counts bytes that a commit removes.
func (in *instance) countRemoved(bytes int64) {
	in.removed.Add(bytes)
	in.shrinkage.Add(bytes)
}

// reduceShrinkage subtracts bytes that were written or reclaimed from in.shrinkage.
func (in *instance) reduceShrinkage(bytes int64) {
	if in.shrinkage.Add(-bytes) < 0 {
		in.shrinkage.Store(0)
	}
}

// hasShrunk reports whether the given shrinkage justifies a compaction of all table data.
func hasShrunk(shrinkage, tableBytes int64) bool {
	return shrinkage >= max(minReclaimBytes, tableBytes/shrinkageShare)
}

// run frees the disk space of removed data, until the store is closed.
func (r *reclaimer) run() {
	for range sleep.Ticks(r.commits.closing, r.cfg.Tick) {
		if err := r.reclaim(r.commits.closing); err != nil {
			r.cfg.Log.Debug("reclaim space", "error", err)
		}
	}
}

// reclaim frees the disk space of the data that was removed since its last run, if that is
// worthwhile. It needs pebble's estimate of the garbage, and checks for that estimate at every
// tick.
func (r *reclaimer) reclaim(ctx context.Context) error {
	removed, shrinkage, err := r.reclaimableBytes(ctx)
	if err != nil || removed == 0 && shrinkage == 0 {
		return err
	}
	if err := r.endJournals(ctx); err != nil {
		return err
	}
	compacted := false
	for hasEstimate := false; !hasEstimate; {
		if err := sleep.For(ctx, r.cfg.Tick); err != nil {
			return err
		}
		err := r.db.withInstance(ctx, func(in *instance) (err error) {
			hasEstimate, compacted, err = r.compactIfWorthwhile(ctx, in, in.uncompacted+removed, shrinkage)
			return err
		})
		if err != nil {
			return err
		}
	}
	return r.db.withInstance(ctx, func(in *instance) error {
		in.removed.Add(-removed)
		in.uncompacted += min(removed, never/4)
		if compacted {
			in.uncompacted = 0
		}
		if compacted || in.db.Metrics().Total().TablesSize < minReclaimBytes {
			in.reduceShrinkage(shrinkage)
		}
		return nil
	})
}

// reclaimableBytes returns the values of instance.removed and instance.shrinkage. Both results are
// 0 if they are too low to consider a compaction.
func (r *reclaimer) reclaimableBytes(ctx context.Context) (removed, shrinkage int64, err error) {
	err = r.db.withInstance(ctx, func(in *instance) error {
		removed, shrinkage = in.removed.Load(), in.shrinkage.Load()
		if !r.shouldEstimateGarbage(in, removed, shrinkage) {
			removed, shrinkage = 0, 0
		}
		return nil
	})
	return removed, shrinkage, err
}

// shouldEstimateGarbage reports whether enough data has been deleted that a compaction may be
// worthwhile. If the disk is nearly full, any deletion is enough.
func (r *reclaimer) shouldEstimateGarbage(in *instance, removed, shrinkage int64) bool {
	if r.disk.lowSpaceErr.Load() != nil && removed > 0 {
		return true
	}
	if max(removed, shrinkage) < minReclaimBytes {
		return false
	}
	all := in.db.Metrics().Total().TablesSize
	return removed >= max(minReclaimBytes, all/garbageShare) || hasShrunk(shrinkage, all)
}

// endJournals flushes all writes to tables and removes the journal files. Only a new, small journal
// remains.
func (r *reclaimer) endJournals(ctx context.Context) error {
	do := func(apply func(*commit) error) error { return r.commits.do(ctx, &op{entries: 1, apply: apply}) }
	err := do(func(c *commit) error {
		c.forceRotation = true
		return nil
	})
	if err == nil {
		err = r.db.withInstance(ctx, func(in *instance) error { return in.db.Flush() })
	}
	if err == nil {
		err = do(func(c *commit) error { return c.in.journal.removeFlushed() })
	}
	return err
}

// compactIfWorthwhile compacts all tables if they contain enough garbage. The last two arguments
// count the bytes that were removed since the last such compaction, and those by which the data has
// shrunk. The first result is false if pebble has not finished estimating the garbage. The second
// reports whether a compaction was run.
func (r *reclaimer) compactIfWorthwhile(ctx context.Context, in *instance, removed, shrinkage int64) (hasEstimate, compacted bool, err error) {
	m := in.db.Metrics()
	if !m.Table.InitialStatsCollectionComplete || m.Table.PendingStatsCollectionCount > 0 {
		return false, false, nil
	}
	garbage, all := m.Table.Garbage.PointDeletionsBytesEstimate+m.Table.Garbage.RangeDeletionsBytesEstimate, m.Total().TablesSize
	share, minBytes := uint64(garbageShare), uint64(minReclaimBytes)
	isLow := r.disk.lowSpaceErr.Load() != nil
	if isLow {
		share, minBytes = garbageShareIfLow, 1
	}
	newest := uint64(m.Levels[0].TablesSize)
	if 2*newest > uint64(all) {
		garbage += min(uint64(removed), newest) // pebble's estimate omits deletions within level 0
	}
	if isLow || hasShrunk(shrinkage, int64(all)) {
		garbage = max(garbage, min(uint64(shrinkage), uint64(all)))
	}
	r.cfg.Log.Debug("store looked for removed messages", "removed", garbage, "of", all)
	if garbage == 0 || garbage*share < uint64(all) || uint64(all) < minBytes {
		return true, false, nil
	}
	r.cfg.Log.Info("store gives back space", "dir", r.cfg.Dir, "removed", garbage, "of", all)
	return true, true, in.compact(ctx)
}

// compact compacts all tables, one range at a time.
func (in *instance) compact(ctx context.Context) error {
	ends, err := in.compactionRanges()
	if err != nil {
		return err
	}
	start := firstName
	for _, end := range ends {
		if err := in.db.Compact(ctx, start, end, false); err != nil {
			return err
		}
		start = append(end, 0) // the smallest pebble key after the end of this range
	}
	return in.failure()
}

// compactionRanges divides the tables into ranges of about reclaimRangeBytes bytes, and returns the
// last pebble key of each range.
func (in *instance) compactionRanges() (ends [][]byte, err error) {
	levels, err := in.db.SSTables()
	if err != nil {
		return nil, err
	}
	tables := slices.Concat(levels...)
	slices.SortFunc(tables, func(a, b pebbledb.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	size := uint64(0)
	for _, table := range tables {
		size += table.Size
		if size >= reclaimRangeBytes {
			ends = append(ends, append([]byte{}, table.Largest.UserKey...))
			size = 0
		}
	}
	return append(ends, lastName), nil
}
