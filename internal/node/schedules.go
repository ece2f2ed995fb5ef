package node

import (
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/schedule"
	"gopush/internal/store/timed"
)

// openSchedules creates n.schedules.
func (n *Node) openSchedules(cfg *config.Config) {
	items := timed.Items(n.storage.store, time.Duration(cfg.StoreTimeout))
	n.schedules = schedule.New(schedule.Config{
		Items: n.userKeys.Items(items, schedule.KeyOfJob), Publish: n.keys.publishNow, Check: n.hub.CheckPush,
		CancelInOutbox:    n.cancelInOutbox,
		Delete:            n.keys.Delete,
		Jobs:              n.jobs,
		IdempotencyWindow: func() time.Duration { return time.Duration(n.settings.config().IdempotencyWindow) },
		Now:               n.faults.now(), Log: partLogger(n.log, "schedule"),
	})
	n.schedules.Stats.Register(n.metrics)
	n.monitor.schedule = &n.schedules.Stats
}
