package channel

import (
	"context"
	"time"
)

// The context of an append may expire earlier than the append's deadline. The difference is at most
// the duration store_timeout divided by slackDivisor. This tolerance lets consecutive appends share
// one context.
const slackDivisor = 8

// graceDivisor sets the grace period: store_timeout/graceDivisor. If an append has not returned
// this long after its context has ended, the hub stops waiting for it.
const graceDivisor = 32

// appendTimer reuses one context for consecutive appends, because a new timer for each append would
// wake the scheduler every time.
type appendTimer struct {
	ctx    context.Context
	cancel context.CancelFunc
	// overdue fires shortly after the deadline of ctx (see graceDivisor). The hub then gives up on
	// an append that is still running.
	overdue *time.Timer
}

// deadline returns the deadline for an append whose oldest push arrived at the time "since". That
// push times out after store_timeout. The deadline is slightly earlier, so that Store.Append has
// time to return before the push times out (see graceDivisor).
//
// The second return value, slack, is a tolerance that lets consecutive appends share a context: an
// append may reuse a context that ends less than slack before its own deadline. Both return values
// are zero if the store never blocks.
func (a *appender) deadline(h *Hub, since time.Time) (deadline time.Time, slack time.Duration) {
	if h.cfg.Instant {
		return time.Time{}, 0
	}
	left := h.cfg.StoreTimeout - h.cfg.StoreTimeout/graceDivisor - h.clock.now().Sub(since)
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
