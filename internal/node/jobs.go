package node

import (
	"cmp"
	"time"

	"gopush/internal/config"
	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/schedule"
	"gopush/internal/store/timed"
)

// openJobs creates n.jobs, to which the features add their queues.
func (n *Node) openJobs(cfg *config.Config) {
	items := timed.Items(n.storage.store, 2*time.Duration(cfg.StoreTimeout))
	n.jobs = jobs.New(jobs.Config{Items: items, Nodes: n.peers(), Log: partLogger(n.log, "jobs")})
	n.monitor.jobs = n.jobs
	n.jobs.RegisterMetrics(n.metrics, n.monitor.checkJobs)
	n.tasks = append(n.tasks, n.jobs.Run)
}

// checkJobs returns an error if a queue or an erasure is overdue. It ignores the queues whose
// delays the status reports separately.
func (m *monitor) checkJobs() error {
	return cmp.Or(m.erasure.Err(), m.jobs.Err(wake.QueueName, schedule.QueueName))
}
