package channel

import (
	"context"
	"time"
)

// A push must get its result within store_timeout, even if Store.Append hangs:
//
//	oldest push arrives                             deadline    it times out
//	├─────────────────────────────────────┼─── slack ───┼─── grace ───┤
//	                                the context ends in here
//
// The slack lets consecutive appends share one context. The grace gives Store.Append time to return
// after its context has ended. If it has not returned by then, the hub stops waiting for it.
const (
	slackDivisor = 8  // slack is store_timeout/slackDivisor
	graceDivisor = 32 // grace is store_timeout/graceDivisor
)

// appendTimer reuses one context for consecutive appends, because a new timer for each append would
// wake the scheduler every time.
type appendTimer struct {
	ctx    context.Context
	cancel context.CancelFunc
	// overdue fires shortly after the deadline of ctx (see graceDivisor). The hub then gives up on
	// an append that is still running.
	overdue *time.Timer
}

// deadline returns the deadline and the slack for an append whose oldest push arrived at the time
// "since". Both are zero if the store never blocks.
func (a *appender) deadline(h *Hub, since time.Time) (deadline time.Time, slack time.Duration) {
	if h.cfg.Instant {
		return time.Time{}, 0
	}
	// "since" is from the hub's clock, which tests can set, but a context needs the system's time.
	waited := h.clock.now().Sub(since)
	grace := h.cfg.StoreTimeout / graceDivisor
	left := h.cfg.StoreTimeout - grace - waited
	return time.Now().Add(left), h.cfg.StoreTimeout / slackDivisor
}

// contextUntil returns a context for an append with the given deadline. If the context from the
// previous call ends at that deadline, or less than "slack" before it, that context is reused.
// Otherwise a new context replaces it.
//
// Each new context gets a timer, which calls onOverdue at the context's deadline plus "grace". The
// timer is canceled by t.stop, or when the context is replaced.
func (t *appendTimer) contextUntil(deadline time.Time, slack, grace time.Duration, onOverdue func(context.Context)) context.Context {
	if deadline.IsZero() {
		return context.Background()
	}
	if t.isReusable(deadline, slack) {
		return t.ctx
	}

	t.stop()
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	t.ctx, t.cancel = ctx, cancel
	t.overdue = time.AfterFunc(time.Until(deadline)+grace, func() { onOverdue(ctx) })
	return ctx
}

// isReusable reports whether t has a live context that ends at the deadline, or less than "slack"
// before it.
func (t *appendTimer) isReusable(deadline time.Time, slack time.Duration) bool {
	if t.ctx == nil || t.ctx.Err() != nil {
		return false
	}
	end, _ := t.ctx.Deadline()
	early := deadline.Sub(end)
	return early >= 0 && early < slack
}

// stop releases the context and stops its timer.
func (t *appendTimer) stop() {
	if t.ctx != nil {
		t.overdue.Stop()
		t.cancel()
	}
}
