package pebble

import pebbledb "github.com/cockroachdb/pebble/v2"

// scheduler decides when a compaction may start. It is pebble's default scheduler without the
// ticker, which wakes an idle node ten times a second. The ticker only looks whether another
// concurrent compaction has become allowed. That happens when a flush or a compaction ends, and
// pebble tells the scheduler of both.
type scheduler struct{ pebbledb.CompactionScheduler }

func newScheduler() scheduler {
	return scheduler{pebbledb.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()}
}

// UpdateGetAllowedWithoutPermission is called after a flush. It starts a waiting compaction if that
// is now allowed, by taking a free place and giving it back. That needs another goroutine, because
// the caller holds the database's lock. After the database has closed, there is no free place.
func (s scheduler) UpdateGetAllowedWithoutPermission() {
	go func() {
		if isFree, place := s.TrySchedule(); isFree {
			place.Done()
		}
	}()
}
