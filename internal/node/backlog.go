package node

import (
	"context"
	"time"

	"gopush/internal/base/sleep"
)

// backlogCheckInterval is how often a node checks whether a reported backlog is gone.
const backlogCheckInterval = 10 * time.Second

// watchBacklog periodically rechecks the problem group_backlog_long, so that the problem also ends
// for a key that gets no further push.
func (s *storage) watchBacklog(ctx context.Context) {
	for range sleep.Ticks(ctx, backlogCheckInterval) {
		ctx, cancel := context.WithTimeout(ctx, backlogCheckInterval)
		_ = s.store.Sparing().Recheck(ctx, s.store) // The node reports a failing store elsewhere.
		cancel()
	}
}
