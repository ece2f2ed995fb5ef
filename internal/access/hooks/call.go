package hooks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// failure is the error for a call without a valid answer.
type failure struct {
	kind   Kind
	result string // the value of the label "result" in the metrics
	text   string // the cause, in words that a client may see
	detail error  // only for the log; may be nil
}

func (f *failure) Error() string { return fmt.Sprintf("the backend's %v hook %s", f.kind, f.text) }
func (f *failure) Unwrap() error { return ErrFailed }

// Is makes errors.Is match ErrUnauthorized, but no other detail.
func (f *failure) Is(target error) bool {
	return target == ErrUnauthorized && errors.Is(f.detail, target)
}

// call sends a request to a hook, and passes the JSON field "result" of the answer to the function
// "read", or nil if the answer is empty. It records the outcome in the hook's health, the log and
// the metrics. There are three outcomes:
//
//	nil        the function "read" has accepted the result
//	*Refusal   the backend has refused, or the function "read" has returned a *Refusal
//	*failure   there is no answer, or it is invalid, or the function "read" has another error
func (c *Client) call(ctx context.Context, kind Kind, from *Caller, r request, read func(*result) error) error {
	began := time.Now()
	pending := c.metrics.pending.WithLabelValues(kind.String())
	pending.Inc()
	defer pending.Dec()

	body, err := c.exchange(ctx, kind, from, &r)
	if err == nil {
		err = c.readAnswer(kind, body, read)
	}

	// A call that its client has cancelled says nothing about the backend.
	isCancelled := errors.Is(ctx.Err(), context.Canceled)
	if url := c.settings.Load().urlFor(kind, &r); url != "" && !isCancelled {
		c.noteHealth(kind, url, callInfo{user: cmp.Or(from.User, from.Client), began: began}, err)
	}

	outcome := resultOK
	if f, isFailure := errors.AsType[*failure](err); isFailure {
		outcome = f.result
		c.logFailure(f)
	} else if err != nil {
		outcome = resultRefused
	}
	c.metrics.calls.WithLabelValues(kind.String(), outcome).Inc()
	c.metrics.duration.WithLabelValues(kind.String()).Observe(time.Since(began).Seconds())
	return err
}

// readAnswer passes the result in body to the function "read". Its error is a *Refusal, or the
// *failure for an invalid answer.
func (c *Client) readAnswer(kind Kind, body []byte, read func(*result) error) error {
	err := parseAnswer(body, func(r *result) error {
		c.warnAboutDuration(kind, r)
		return read(r)
	})
	if err == nil || errors.Is(err, ErrRefused) {
		return err
	}
	return &failure{kind, resultBadAnswer, "sent an invalid answer", err}
}

// warnAboutDuration logs a warning if expire_at is too small to be a Unix time. Access ends
// nevertheless, as for any time in the past, because a backend may also use such a number to end
// access on purpose.
func (c *Client) warnAboutDuration(kind Kind, r *result) {
	if r != nil && r.ExpireAt.LooksLikeDuration() && c.hooks[kind].failureLog.Allow(time.Second) {
		c.log.Warn("a hook's expire_at looks like a duration, so access ends immediately; give seconds since 1970",
			"hook", kind.String(), "expire_at", int64(r.ExpireAt))
	}
}

// logFailure logs at most one failure of each hook per second.
func (c *Client) logFailure(f *failure) {
	if c.hooks[f.kind].failureLog.Allow(time.Second) {
		c.log.Warn("hook failed", "hook", f.kind.String(), "result", f.result, "err", cmp.Or(f.detail, error(f)))
	}
}
