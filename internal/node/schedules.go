package node

import (
	"context"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/schedule"
	"gopush/internal/message"
	"gopush/internal/store/timed"
)

// openSchedules creates n.schedules, and makes n.keys accept pushes that have a Schedule. Call it
// after everything else that wraps n.keys, which must see such a push only when it is due.
func (n *Node) openSchedules(cfg *config.Config) {
	n.schedules = schedule.New(schedule.Config{
		Items: timed.Items(n.storage.store, time.Duration(cfg.StoreTimeout)), Nodes: n.peers(), Publish: n.keys.Publish, Check: n.hub.CheckPush,
		IdempotencyWindow: func() time.Duration { return time.Duration(n.settings.config().IdempotencyWindow) },
		Now:               n.faults.now(), Log: partLogger(n.log, "schedule"),
	})
	n.schedules.Stats.Register(n.metrics)
	n.monitor.schedule = &n.schedules.Stats
	n.tasks = append(n.tasks, n.schedules.Run)
	n.keys = schedulingKeys{n.keys, n.schedules}
}

func (n *Node) eraseSchedules(ctx context.Context, user string) error {
	return n.schedules.EraseUser(ctx, user, n.personalKeys(user), n.settings.access().ReservedFor)
}

// schedulingKeys is a keyService that keeps scheduled pushes until they are due.
type schedulingKeys struct {
	keyService
	schedules *schedule.Service
}

// Publish implements keyService.
func (k schedulingKeys) Publish(ctx context.Context, pushes []message.Push) []message.Receipt {
	return k.schedules.Publish(ctx, pushes)
}
