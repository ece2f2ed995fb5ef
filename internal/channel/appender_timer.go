package channel

import (
	"context"
	"time"
)

// slackDivisor bounds the reuse of contexts: an append's context may end up to
// store_timeout/slackDivisor too early.
const slackDivisor = 8

// graceDivisor is the divisor that gives the grace period, store_timeout/grace. An append that has
// not returned this long after its context has ended is abandoned.
const graceDivisor = 32

// appendTimer reuses one context for consecutive appends, because a new timer for each append would
// wake the scheduler every time.
type appendTimer struct {
	ctx     context.Context
	cancel  context.CancelFunc
	overdue *time.Timer // fires one grace period after ctx has ended
}

// deadline returns the deadline for an append whose oldest push arrived at the given time. slack is
// how much earlier the append's context may end. The deadline is chosen so that the grace period
// after it ends when that push has waited for store_timeout. The deadline is zero if the store
// never blocks.
func (a *appender) deadline(h *Hub, since time.Time) (deadline time.Time, slack time.Duration) {
	if h.cfg.Instant {
		return time.Time{}, 0
	}
	left := h.cfg.StoreTimeout - h.cfg.StoreTimeout/graceDivisor - h.clock.now().Sub(since)
	return time.Now().Add(left), h.cfg.StoreTimeout / slackDivisor
}

// contextUntil returns a context that ends at deadline, or up to slack earlier. One grace period
// after the context has ended, the callback named over is called with it, unless the context has
// been replaced or released by then.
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
