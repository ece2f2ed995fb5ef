package pebble

import (
	"time"

	"gopush/internal/base/pace"
)

// The backoff between attempts to reopen the store after a failure. The first attempt is immediate.
// The delay then doubles each time, until a durable commit succeeds.
const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = 5 * time.Second
)

// recover replaces the given failed instance with a new one. It returns false if the store was
// closed meanwhile. The failed instance keeps serving reads until a test write to the disk
// succeeds.
func (cm *committer) recover(in *instance) bool {
	cm.cfg.Log.Error("store failed", "dir", cm.cfg.Dir, "error", in.failure())
	for {
		if !cm.waitBackoff() {
			cm.db.close()
			return false
		}
		if in := cm.db.current.Load(); in != nil {
			in.fence.dropUnfinishedTables()
		}
		err := cm.disk.probeDisk()
		if err == nil {
			clear(cm.cache) // The cache may contain writes that were never synced and are now lost.
			err = cm.db.reopen()
		}
		if err == nil {
			cm.cfg.Log.Info("store recovered", "dir", cm.cfg.Dir)
			return true
		}
		cm.cfg.Log.Debug("store not recovered yet", "dir", cm.cfg.Dir, "error", err, "next", cm.backoff())
	}
}

// backoff returns the delay before the next attempt to reopen the store.
func (cm *committer) backoff() time.Duration {
	if cm.reopenAttempts == 0 {
		return 0
	}
	return pace.Backoff(minBackoff, maxBackoff, cm.reopenAttempts-1)
}

// waitBackoff sleeps for the current backoff and rejects the ops that arrive meanwhile. It returns
// false if the store was closed.
func (cm *committer) waitBackoff() bool {
	timer := time.NewTimer(cm.backoff())
	defer timer.Stop()
	cm.reopenAttempts++
	for {
		select {
		case <-cm.closing.Done():
			return false
		case o := <-cm.ops:
			o.done <- unavailable(cm.db.failure())
		case <-timer.C:
			return true
		}
	}
}
