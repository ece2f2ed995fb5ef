package users

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

// failures counts the failures of an operation that is repeated in the background. It logs when
// they begin and when they end.
type failures struct {
	log               *slog.Logger
	failed, recovered string // the messages for the log

	count     atomic.Int64
	isFailing bool // owned by the caller of report
}

// report records the outcome of one attempt. It ignores attempts that were canceled.
func (f *failures) report(ctx context.Context, err error) {
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	if err != nil {
		f.count.Add(1)
	}
	switch {
	case err != nil && !f.isFailing:
		f.log.Warn(f.failed, "err", err)
	case err == nil && f.isFailing:
		f.log.Info(f.recovered)
	}
	f.isFailing = err != nil
}

// RegisterMetrics registers the metrics of s with reg.
func (s *Service) RegisterMetrics(reg prometheus.Registerer) {
	metric.Gauge(reg, "gopush_users_online", "Users who have a connection to this node. A user with connections to several nodes counts on each of them.", s.gateway.NumUsers)
	metric.Gauge(reg, "gopush_users_revoked", "Users whose tokens have been revoked within revocations_keep. The limit is 1,000,000.", s.revocations.count)
	metric.Counter(reg, "gopush_users_revocation_read_errors_total", "Times the node could not read the revocations of users from the store. Meanwhile it learns of new revocations only from the nodes that can reach it.", &s.revocations.failures.count)
	metric.Counter(reg, "gopush_users_last_seen_write_errors_total", "Times the node could not save when users were last seen. It tries again every second.", &s.lastSeen.failures.count)
	metric.Counter(reg, "gopush_users_last_seen_dropped_total", "Connects and disconnects of users that did not update last_seen, because 500,000 other users were waiting to be saved, or because the store had no room for the data of clients.", &s.lastSeen.dropped)
}
