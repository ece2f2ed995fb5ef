package pusher

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"gopush/internal/base/outbound"
	"gopush/internal/base/pace"
	"gopush/internal/feature/events"
	"gopush/internal/peers"
	"gopush/internal/store"
)

const (
	// The limits of a request keep the body below the 100 kB that web frameworks often accept.
	maxWebhookEvents = 100
	maxWebhookBytes  = 64 << 10

	webhookTimeout      = 10 * time.Second // limits one request
	webhookRetryTime    = 5 * time.Minute  // an older event is not repeated, as at Pusher
	webhookPollInterval = 2 * time.Second
	minWebhookBackoff   = 500 * time.Millisecond
	maxWebhookBackoff   = 15 * time.Second
)

// webhookSender delivers the queue of one app, in order and at least once. One goroutine owns it.
type webhookSender struct {
	*Webhooks
	appID    string
	client   *http.Client
	attempts int       // consecutive failed attempts
	retryAt  time.Time // when the wait after the last failure ends
}

// runSender sends the webhooks of an app while this node is the leader. It returns when ctx ends.
func (w *Webhooks) runSender(ctx context.Context, appID string) {
	s := &webhookSender{Webhooks: w, appID: appID, client: outbound.NewClient(outbound.Config{UseProxy: true})}
	defer s.client.CloseIdleConnections()
	peers.Lead(ctx, w.cfg.Nodes, events.Key, peers.Duty{Work: s.work, StandBy: s.standBy, Wake: w.queue.signal(webhookSet(appID))})
}

func (s *webhookSender) standBy(context.Context) (pause time.Duration) {
	s.attempts, s.retryAt = 0, time.Time{}
	return webhookPollInterval
}

func (s *webhookSender) work(ctx context.Context) (pause time.Duration) {
	app := s.cfg.Apps().ByID(s.appID)
	if app == nil || app.WebhookURL == "" {
		return s.standBy(ctx)
	}
	if wait := time.Until(s.retryAt); wait > 0 {
		return wait
	}
	switch isIdle, err := s.sendNext(ctx, app); {
	case ctx.Err() != nil:
	case err != nil:
		s.backOff(err)
	case isIdle:
		return s.standBy(ctx)
	default:
		s.attempts = 0
	}
	return 0
}

func (s *webhookSender) backOff(err error) {
	s.failures.Add(1)
	s.retryAt = time.Now().Add(pace.Jitter(pace.Backoff(minWebhookBackoff, maxWebhookBackoff, s.attempts)))
	if s.attempts++; s.attempts&(s.attempts-1) == 0 { // The number is a power of two.
		s.cfg.Log.Warn("events are not delivered to a Pusher webhook", "app", s.appID, "err", err, "failures", s.attempts)
	}
}

// sendNext makes one attempt to deliver the oldest events. It reports whether there were none.
func (s *webhookSender) sendNext(ctx context.Context, app *App) (isIdle bool, err error) {
	items, err := s.read(ctx)
	if err != nil || len(items) == 0 {
		return true, err
	}
	if err := s.post(ctx, app, items); err != nil {
		isRecent := func(it store.Item) bool { return time.Since(it.Expires.Add(-WebhookLifetime)) < webhookRetryTime }
		if old := slices.DeleteFunc(items, isRecent); len(old) > 0 && ctx.Err() == nil && s.delete(ctx, old) == nil {
			s.noteDropped(len(old), err.Error())
		}
		return false, err
	}
	s.delivered.Add(int64(len(items)))
	return false, s.delete(ctx, items)
}

// read returns the events for the next request. After a failure, it returns only one, so that an
// event that the backend never accepts is given up alone.
func (s *webhookSender) read(ctx context.Context) ([]store.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	limit := maxWebhookEvents
	if s.attempts > 0 {
		limit = 1
	}
	items, err := s.cfg.Items.ListItems(ctx, webhookSet(s.appID), "", "", limit)
	if err != nil {
		return nil, fmt.Errorf("read from the store: %w", err)
	}
	size := 0
	for i := range items {
		if size += len(items[i].Value); size > maxWebhookBytes && i > 0 {
			return items[:i], nil
		}
	}
	return items, nil
}

// delete removes events from the queue. It does so even if ctx has ended, so that a node that is
// stopping does not cause a repeated request.
func (s *webhookSender) delete(ctx context.Context, items []store.Item) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.cfg.Timeout)
	defer cancel()
	if err := s.cfg.Items.DeleteItems(ctx, items); err != nil {
		return fmt.Errorf("delete from the store: %w", err)
	}
	return nil
}

// post sends events. The error never contains the URL, which may have a secret in it.
func (s *webhookSender) post(ctx context.Context, app *App, items []store.Item) error {
	ctx, cancel := context.WithTimeout(ctx, webhookTimeout)
	defer cancel()
	body := fmt.Appendf(nil, `{"time_ms":%d,"events":[`, time.Now().UnixMilli())
	for i := range items {
		body = append(append(body, items[i].Value...), ',')
	}
	body = append(body[:len(body)-1], "]}"...)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, app.WebhookURL, bytes.NewReader(body))
	if err != nil {
		return outbound.WithoutURL(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", s.cfg.UserAgent)
	r.Header.Set("X-Pusher-Key", app.Credentials[0].Key)
	signature := app.signers[0].sign(body)
	r.Header.Set("X-Pusher-Signature", string(signature[:]))
	// This lets net/http repeat the request if the backend has just closed an idle connection. The
	// header itself is not sent.
	r.Header["Idempotency-Key"] = nil
	response, err := s.client.Do(r)
	if err != nil {
		return outbound.WithoutURL(err)
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, maxWebhookBytes) // Only the status matters.
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("the backend answers %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	}
	return nil
}
