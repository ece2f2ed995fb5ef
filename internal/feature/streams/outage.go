package streams

import (
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/store"
)

// maxRecoveryTime limits the time that writers get to return after an outage. Otherwise rare
// outages could keep a long writer timeout from ever passing.
const maxRecoveryTime = time.Minute

// An outageWatch finds out since when writers have been able to append, as far as the leader can
// tell. Only the goroutine of Scheduler.Run changes it, except for sawSlowCheck.
type outageWatch struct {
	workingSince time.Time
	nextScan     time.Time // when the leader intends to scan the schedule again
	members      []string
	sawSlowCheck atomic.Bool // a check has succeeded, but has taken longer than scanInterval
}

// noteScan records that the leader has just scanned the schedule, with the result err. A late scan
// means that the store has hung, or that this node has started, was frozen or has become the
// leader. A change of the members may follow the failure of a stream's owner.
func (w *outageWatch) noteScan(cfg *SchedulerConfig, err error) {
	if health, ok := cfg.Items.(store.Health); ok && err == nil {
		err = health.Healthy()
	}
	now, members := cfg.Now(), cfg.Nodes.Members()
	if w.sawSlowCheck.Swap(false) || err != nil || now.Sub(w.nextScan) > scanInterval || !slices.Equal(members, w.members) {
		w.workingSince, w.members = now, members
	}
}
