package wake

import (
	"bytes"
	"context"
	"math"
	"time"

	"gopush/internal/events"
	"gopush/internal/message"
)

// addWebhookResult adds to r what the webhook has answered. It derives that from the position of
// the webhook, so that sending an event needs no write for each wake-up.
func (s *Service) addWebhookResult(ctx context.Context, r *Report) error {
	if r.EventID == "" || s.cfg.WebhookProgress == nil || !s.cfg.HasWebhook() {
		return nil
	}
	id, err := s.findEvent(ctx, &r.Record)
	if err != nil || id == 0 {
		return err
	}
	progress, err := s.cfg.WebhookProgress(ctx)
	if err != nil {
		return err
	}
	r.IsEventWaiting = progress.Position < id
	a := progress.Attempt
	switch {
	// A request that fails for earlier events holds this event back, too.
	case a != nil && (a.After < id && id <= a.Last || r.IsEventWaiting && a.Error != ""):
		r.Webhook = &Result{Receiver: "webhook", Time: a.Time, Status: a.Status, Error: a.Error}
	case !r.IsEventWaiting:
		r.Webhook = &Result{Receiver: "webhook"}
	}
	return nil
}

// findEvent reads at most searchPages pages, with these limits.
const (
	searchPages      = 64
	searchPageEvents = 1024
	searchPageBytes  = 1 << 20
)

// findEvent returns the message ID of the event of r, or 0 if it does not find the event. The event
// was stored soon after the record, but possibly by a node whose clock is a second behind.
func (s *Service) findEvent(ctx context.Context, r *Record) (int64, error) {
	prefix := []byte(`{"id":"` + r.EventID + `"`)
	from := message.IDAt(r.Time.Add(-time.Second))
	for range searchPages {
		found, err := s.cfg.Store.Range(ctx, events.Key, from, math.MaxInt64, false, searchPageEvents, searchPageBytes)
		if err != nil || len(found) == 0 {
			return 0, err
		}
		for i := range found {
			if bytes.HasPrefix(found[i].Payload, prefix) {
				return found[i].ID, nil
			}
		}
		from = found[len(found)-1].ID + 1
	}
	return 0, nil
}
