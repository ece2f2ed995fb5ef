package send

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/provider"
)

// health tracks whether a push service is failing. A service counts as failing from a failed
// request until it accepts a request, or until so much time has passed that no retry can still be
// pending.
type health struct {
	name              string
	isApp, isWildcard bool
	log               *slog.Logger

	mu       sync.Mutex
	failures int // number of consecutive requests that have failed or were refused
	cause    error
	until    time.Time // when the failure is forgotten
	// isReceipt means that the last failure came in a receipt. Expo accepts requests that it cannot
	// forward, so only another receipt ends such a failure.
	isReceipt bool
}

const (
	// minRefusals is how many refusals in a row count as a failure of the service. A single refusal
	// is more likely the fault of a subscription.
	minRefusals = 3
	// retryMargin is added to the time at which a failed request is expected to be repeated.
	retryMargin = time.Minute
)

// note records the result of a request. The parameter "backoff" is the minimum wait before a failed
// request is repeated.
func (h *health) note(a provider.Answer, backoff time.Duration) {
	if dns, ok := errors.AsType[*net.DNSError](a.Err); ok && dns.IsNotFound && h.isWildcard {
		// With a wildcard, a client can register a host that does not exist. That is not a failure
		// of the service.
		return
	}
	if a.Err != nil && a.Remedy != "" && h.isApp {
		a.Err = fmt.Errorf("%w. %s", a.Err, strings.TrimSuffix(a.Remedy, "."))
	}
	h.mu.Lock()
	before := h.failures
	if a.IsForThisOnly {
		a.RetryAfter = 0
	}
	if a.IsMismatch {
		a.Outcome = provider.Refused
	}
	switch a.Outcome {
	case provider.Accepted, provider.Gone:
		if a.IsReceipt == h.isReceipt {
			h.failures, h.cause = 0, nil
		}
	case provider.Failed:
		h.failures++
		h.failFor(a.Err, min(max(2*backoff, a.RetryAfter), 4*maxBackoff)+retryMargin)
	case provider.Refused:
		h.failures++
		if h.failures >= minRefusals {
			h.failFor(a.Err, 2*maxBackoff)
		}
	}
	failures := h.failures
	if failures > before {
		h.isReceipt = a.IsReceipt
	}
	h.mu.Unlock()
	switch {
	case failures == 0 && before > 0:
		h.log.Info("a push service accepts notifications again", "failures", before)
	case failures > before && failures&(failures-1) == 0: // Log only when the count is a power of two.
		h.log.Warn("a push service has not accepted a notification", "err", a.Err, "failures", failures)
	}
}

// failFor marks the service as failing for at least the given time. The caller holds h.mu.
func (h *health) failFor(cause error, d time.Duration) {
	if until := time.Now().Add(d); h.cause == nil || until.After(h.until) {
		h.until = until
	}
	h.cause = fmt.Errorf("%s: %w", h.name, cause)
}

func (h *health) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failures, h.cause = 0, nil
}

// err returns why the service is failing, or nil.
func (h *health) err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Now().After(h.until) {
		return nil
	}
	return h.cause
}

// Err returns why a push service for browsers is failing, or nil if none is. It is nil on all nodes
// but the leader.
func (s *Service) Err() error { return s.firstFailure(s.queues) }

// PhoneErr is like Err, for the services of apps.
func (s *Service) PhoneErr() error { return s.firstFailure(s.appQueues()) }

func (s *Service) firstFailure(queues []*queue) (err error) {
	for _, q := range queues {
		if !s.cfg.Nodes.Leads(events.Key) {
			q.health.reset()
		}
		err = cmp.Or(err, q.health.err())
	}
	return err
}
