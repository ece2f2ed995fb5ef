package client

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

const (
	defaultRetryFor   = 30 * time.Second
	defaultTryTimeout = 10 * time.Second
)

// newIdempotencyKey returns a random idempotency key for the retries of one call. If they end soon
// enough, its prefix lets the server forget it early.
func (p *Publisher) newIdempotencyKey() string {
	if p.retryFor > message.BriefIdemWindow/3 {
		return rand.Text()
	}
	return message.BriefIdemPrefix + rand.Text()
}

// send calls the function "try". If isRetryable is true, it repeats the call after temporary
// errors.
func (p *Publisher) send(ctx context.Context, isRetryable bool, try func(context.Context, *url.URL) error) error {
	if !isRetryable {
		return p.tryOnce(ctx, 0, try)
	}
	return p.retry(ctx, try)
}

// retry calls the function "try" for each address in turn, until a call succeeds or fails
// permanently. It gives up when ctx ends, or when PublisherConfig.RetryFor would run out during the
// next pause. It returns the error of the last attempt, changed by withUnknownOutcome if an earlier
// attempt may have stored the message.
func (p *Publisher) retry(ctx context.Context, try func(context.Context, *url.URL) error) error {
	deadline := time.Now().Add(p.retryFor)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	maybeStored := false
	for attempt := 0; ; attempt++ {
		err := p.tryOnce(ctx, p.tryTimeout, try)
		if _, isFinal := errors.AsType[permanentError](err); err == nil || isFinal || ctx.Err() != nil || !isTemporary(err) {
			return withUnknownOutcome(err, maybeStored)
		}
		pause := p.retryDelay(attempt, err)
		if time.Now().Add(pause).After(deadline) || sleep.For(ctx, pause) != nil {
			return withUnknownOutcome(err, maybeStored)
		}
		maybeStored = maybeStored || mayBeStored(err)
	}
}

// tryOnce calls the function "try" with the current address. After a temporary error, the next
// address becomes the current address. A timeout of 0 means no timeout.
func (p *Publisher) tryOnce(ctx context.Context, timeout time.Duration, try func(context.Context, *url.URL) error) error {
	if timeout > 0 {
		timeoutCtx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		ctx = timeoutCtx
	}
	at := p.addrIndex.Load()
	err := try(ctx, p.bases[int(at)%len(p.bases)])
	if err != nil && isTemporary(err) {
		p.addrIndex.CompareAndSwap(at, at+1)
	}
	return err
}

// retryDelay returns how long to wait after an attempt that failed with err. Attempts are counted
// from 0. There is no pause until every address was tried in this round. After that, the pause is
// the backoff plus the server's retry time.
func (p *Publisher) retryDelay(attempt int, err error) time.Duration {
	round, index := attempt/len(p.bases), attempt%len(p.bases)
	if index < len(p.bases)-1 {
		return 0
	}
	pause := p.backoff(round)
	if serverErr, ok := errors.AsType[*Error](err); ok {
		pause += serverErr.RetryAfter
	}
	return pause
}

// isTemporary reports whether err is temporary, so that a retry may succeed.
func isTemporary(err error) bool {
	if serverErr, ok := errors.AsType[*Error](err); ok {
		return serverErr.isTemporary()
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted
}

func (e *Error) isTemporary() bool {
	return e.Status >= http.StatusInternalServerError || e.Status == http.StatusTooManyRequests || e.Code == CodeUnavailable || e.Unknown()
}

// mayBeStored reports whether an attempt that failed with err may have stored the message.
func mayBeStored(err error) bool {
	if serverErr, ok := errors.AsType[*Error](err); ok {
		return serverErr.Unknown()
	}
	op, ok := errors.AsType[*net.OpError](err)
	return !ok || op.Op != "dial" // If dialing failed, nothing was sent.
}

// withUnknownOutcome returns the error to report for a push whose last attempt failed with err. The
// parameter maybeStored says whether an earlier attempt may have stored the message. If so, a
// refusal becomes CodeUnknown, because refusing the last attempt does not undo the earlier attempt.
// The exception is a message that is invalid: the server must have refused every attempt, so the
// error is returned unchanged. The same applies to a stream that has ended.
func withUnknownOutcome(err error, maybeStored bool) error {
	serverErr, ok := errors.AsType[*Error](err)
	if !maybeStored || !ok || serverErr.Unknown() || serverErr.isInvalidMessage() || isStreamOver(err) {
		return err
	}
	if serverErr.Code == "producer_gap" {
		return err // The stream lacks an earlier append, so it cannot contain this one.
	}
	return &Error{
		Status: serverErr.Status, Code: CodeUnknown, RetryAfter: serverErr.RetryAfter,
		Message: "an earlier try may have been taken; the last one: " + serverErr.Error(),
	}
}

// isInvalidMessage reports whether e refuses the message itself, so that every attempt would have
// failed.
func (e *Error) isInvalidMessage() bool {
	switch e.Status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge:
		return true
	case 0:
		return !e.isTemporary() && e.Code != CodeSkipped
	}
	return false
}
