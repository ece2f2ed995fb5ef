package pebble

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"
)

// compactingDB always has a compaction waiting, and never finishes one.
type compactingDB struct{ allowed, asked, started atomic.Int64 }

func (db *compactingDB) GetAllowedWithoutPermission() int {
	db.asked.Add(1)
	return int(db.allowed.Load())
}

func (db *compactingDB) GetWaitingCompaction() (bool, pebbledb.WaitingCompaction) {
	return true, pebbledb.WaitingCompaction{}
}

func (db *compactingDB) Schedule(pebbledb.CompactionGrantHandle) bool {
	db.started.Add(1)
	return true
}

func TestCompactionsStartAfterAFlushWithoutPolling(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		db, s := new(compactingDB), new(instance).options(new(Config)).Experimental.CompactionScheduler
		s.Register(2, db)
		time.Sleep(time.Minute)
		if n := db.asked.Load(); n > 0 {
			t.Errorf("the scheduler has asked an idle database %d times", n)
		}

		flush := func(allowed, want int64) {
			t.Helper()
			db.allowed.Store(allowed)
			s.UpdateGetAllowedWithoutPermission()
			synctest.Wait()
			if got := db.started.Load(); got != want {
				t.Errorf("%d compactions are allowed, and %d have started, want %d", allowed, got, want)
			}
		}
		flush(1, 1)
		flush(1, 1)
		flush(2, 2)
		s.Unregister()
		flush(3, 2)
	})
}
