package channel

import (
	"context"
	"time"
)

// The context of an append may end up to store_timeout/slackDivisor before the append's deadline.
// This tolerance lets consecutive appends share one context.
const slackDivisor = 8

// graceDivisor sets the grace period: store_timeout/graceDivisor. If an append has not returned
// this long after its context has ended, the hub stops waiting for it.
const graceDivisor = 32

// appendTimer reuses one context for consecutive appends, because a new timer for each append would
// wake the scheduler every time.
type appendTimer struct {
	ctx     context.Context
	cancel  context.CancelFunc
	overdue *time.Timer // fires one grace period after ctx has ended
}

// deadline returns the deadline for an append. The argument "since" is the arrival time of the
// oldest push in the append. The deadline is store_timeout after that time, minus a grace period in
// which the store can still return (see graceDivisor). The result "slack" is how long before the
// deadline the append's context may end. Both results are zero if the store never blocks.
func (a *appender) deadline(h *Hub, since time.Time) (deadline time.Time, slack time.Duration) {
	if h.cfg.Instant {
		return time.Time{}, 0
	}
	left := h.cfg.StoreTimeout - h.cfg.StoreTimeout/graceDivisor - h.clock.now().Sub(since)
	return time.Now().Add(left), h.cfg.StoreTimeout / slackDivisor
}

// contextUntil returns a context that ends at the given deadline. It reuses the context from its
// previous call if that context ends earlier by less than the duration "slack".
//
// A timer calls onOverdue with the context when the duration "grace" has passed after the context's
// deadline. The timer is canceled by t.stop, or when contextUntil replaces the context.
func (t *appendTimer) contextUntil(deadline time.Time, slack, grace time.Duration, onOverdue func(context.Context)) context.Context {
	if deadline.IsZero() {
		return context.Background()
	}
	if t.ctx != nil {
		if end, _ := t.ctx.Deadline(); t.ctx.Err() == nil && !end.After(deadline) && deadline.Sub(end) < slack {
			return t.ctx
		}
		t.stop()
	}
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	t.ctx, t.cancel = ctx, cancel
	t.overdue = time.AfterFunc(time.Until(deadline)+grace, func() { onOverdue(ctx) })
	return ctx
}

// stop releases the context and stops its timer.
func (t *appendTimer) stop() {
	if t.ctx != nil {
		t.overdue.Stop()
		t.cancel()
	}
}
