package webhook

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/message"
)

// One event that the backend never accepts must not block the later ones for good. If the backend
// keeps refusing a batch, the sender sends its events one at a time, until it has found the event
// that the backend refuses. Then it depends on the event:
//
//   - If the event is too large, the backend gets events.lost instead.
//   - If the event is events.lost, the later events pass it, and the sender keeps offering it.
//   - Otherwise the sender names the event, and keeps trying. Only an operator can tell a bad event
//     from a broken backend, and skips the event by deleting it.

// maxRefusals is how often the backend may refuse a request before the sender suspects its events.
const maxRefusals = 5

// retry describes a request that has failed.
type retry struct {
	after, last int64 // the range of its batch
	losses      int   // the number of its events of the type events.lost
	status      int   // the latest status, or 0
	refusals    int   // the number of statuses for which mayDependOnEvents is true
}

func (r *retry) isFor(b *batch) bool {
	return r.after == b.after && r.last == b.last && r.losses == b.losses
}

// isHopeless reports whether b is a single event that the backend keeps refusing.
func (r *retry) isHopeless(b *batch) bool {
	return r.isFor(b) && len(b.events) == 1 && r.refusals >= maxRefusals
}

// mayDependOnEvents reports whether a backend that answers with the given status might accept other
// events. Without an answer, the backend may have processed the request, which must then keep its
// ID.
func mayDependOnEvents(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusRequestTimeout, http.StatusGone,
		http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return false
	}
	return status >= http.StatusBadRequest
}

// noteFailure plans the next attempt after the request with b has failed. It returns the cause,
// with the events of the request.
func (s *Sender) noteFailure(b *batch, status int, cause error) error {
	if !s.retry.isFor(b) {
		s.retry = retry{after: b.after, last: b.last, losses: b.losses}
	}
	s.retry.status = status
	if mayDependOnEvents(status) {
		s.retry.refusals++
	}
	switch {
	case len(b.events) > 1 && status == http.StatusRequestEntityTooLarge:
		// Events that report a gap are not stored, so a lower limit alone may not split the batch.
		s.maxBytes = max(min(s.maxBytes, b.size())/2, 1)
		if b.losses > 0 {
			s.singlyUpTo = b.last
		}
	case len(b.events) > 1 && s.retry.refusals >= maxRefusals:
		s.singlyUpTo = b.last
	case len(b.events) == 1 && b.losses == 0 && s.retry.refusals > 0:
		return fmt.Errorf("%w, to %v; if it refuses only this event, skip the event with DELETE /v1/keys/%s/messages?id=%s", cause, b, events.Key, message.FormatID(b.lastEvent))
	}
	return fmt.Errorf("%w; the request has %v", cause, b)
}

// skipTooLarge sends events.lost in place of the single event of b. If the backend does not accept
// that either, the size was not the cause, and the sender returns to the event.
func (s *Sender) skipTooLarge(ctx context.Context, endpoint Endpoint, b *batch) error {
	notice := &batch{after: b.after, last: b.after}
	notice.addLoss(events.TooLarge, b.last)
	err := s.send(ctx, endpoint, notice)
	if s.position.Load() == b.last {
		s.maxBytes = maxBatchBytes // The limit was lowered because of this event.
		s.cfg.Log.Error("the webhook has skipped an event, because the backend answers 413; let the backend accept larger requests", "event", b.String(), "bytes", b.size())
	}
	return err
}

// setAside moves past b, which is a single event of the type events.lost, and saves that event for
// sendAside. An operator could not skip it, because every deletion causes another one. It replaces
// an earlier event that was set aside.
func (s *Sender) setAside(ctx context.Context, b *batch) error {
	if err := s.save(ctx, nil, lossAt(b.last, b.events[0])); err != nil {
		return err
	}
	s.cfg.Log.Warn("the backend refuses events.lost; later events pass it, and the node keeps offering it", "status", s.retry.status)
	s.position.Store(b.last)
	s.asideDue = time.Now().Add(maxBackoff)
	return s.save(ctx, nil)
}

// sendAside makes one attempt to deliver an event that was set aside, if an attempt is due.
func (s *Sender) sendAside(ctx context.Context, endpoint Endpoint, b *batch) {
	if time.Now().Before(s.asideDue) {
		return
	}
	if _, err := s.post(ctx, endpoint, b); err != nil {
		s.cfg.Stats.Failed.Add(1)
	} else {
		s.cfg.Stats.countDelivery(b)
		_ = s.save(ctx, nil, lossAt(b.last, nil)) // After a failure, the event is sent once more.
	}
	s.asideDue = time.Now().Add(maxBackoff)
}
