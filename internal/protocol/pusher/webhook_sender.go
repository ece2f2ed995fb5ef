package pusher

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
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
	// refusalPause limits the rate of refused requests, however many channels have failing events.
	refusalPause = 100 * time.Millisecond
	// skipCost is the pause for each skipped event after a pass. It limits the reads of the store.
	skipCost = 100 * time.Microsecond
)

// webhookSender delivers the queue of one app at least once, and in order for each channel. It
// halves a refused request until it has found the event that fails. That event's channel is then
// held: its events are skipped, and only the oldest is repeated. One goroutine owns the sender.
type webhookSender struct {
	*Webhooks
	appID      string
	client     *http.Client
	limit      int // the most events in the next request
	attempts   int // consecutive failures that have made all events wait
	failureLog pace.Throttle
	retryAt    time.Time // when the wait after the last failure ends

	held       map[string]heldChannel
	heldFailed time.Time // when the last repetition of a held event failed
	pass       queuePass
}

// heldChannel describes a channel whose oldest event has failed in a request of its own.
type heldChannel struct {
	attempts int
	retryAt  time.Time
}

// queuePass is the state of one pass through the queue.
type queuePass struct {
	// The names that remain; both are empty until an event is skipped. The upper bound keeps an
	// event from overtaking one that was stored late, behind the position of the pass.
	from, to string
	channels map[string]bool // the channels of which an event was skipped
	skipped  int
}

// runSender sends the webhooks of an app while this node is the leader. It returns when ctx ends.
func (w *Webhooks) runSender(ctx context.Context, appID string) {
	s := &webhookSender{Webhooks: w, appID: appID, client: outbound.NewClient(outbound.Config{UseProxy: true})}
	defer s.client.CloseIdleConnections()
	s.standBy(ctx)
	peers.Lead(ctx, w.cfg.Nodes, events.Key, peers.Duty{Work: s.work, StandBy: s.standBy, Wake: w.queue.signal(webhookSet(appID))})
}

func (s *webhookSender) standBy(context.Context) (pause time.Duration) {
	s.limit, s.attempts, s.retryAt = maxWebhookEvents, 0, time.Time{}
	s.held, s.pass = map[string]heldChannel{}, queuePass{channels: map[string]bool{}}
	s.setFailure(nil)
	return webhookPollInterval
}

func (s *webhookSender) setFailure(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failing[s.appID] = err
}

// work makes at most one request.
func (s *webhookSender) work(ctx context.Context) (pause time.Duration) {
	app := s.cfg.Apps().ByID(s.appID)
	if app == nil || app.WebhookURL == "" {
		return s.standBy(ctx)
	}
	if wait := time.Until(s.retryAt); wait > 0 {
		return wait
	}
	began := time.Now()
	page, err := s.queue.list(ctx, s.appID, s.pass.from, s.pass.to)
	if err == nil && len(page) == 0 {
		return s.endPass(ctx)
	}
	if batch := s.choose(page, began); len(batch) > 0 {
		err = s.send(ctx, app, batch)
	}
	if err != nil && ctx.Err() == nil {
		s.retryAt = time.Now().Add(webhookBackoff(s.attempts))
		s.attempts++
		s.noteFailure(err)
	}
	return 0
}

func (s *webhookSender) endPass(ctx context.Context) (pause time.Duration) {
	if s.pass.skipped == 0 {
		return s.standBy(ctx)
	}
	maps.DeleteFunc(s.held, func(channel string, _ heldChannel) bool { return !s.pass.channels[channel] })
	s.retryAt = time.Now().Add(time.Duration(s.pass.skipped) * skipCost)
	s.pass = queuePass{channels: map[string]bool{}}
	return refusalPause
}

// choose returns the events of a page for the next request, and moves the pass over the skipped
// events before them. The read of the page began at readAt.
func (s *webhookSender) choose(page []store.Item, readAt time.Time) (batch []store.Item) {
	size := 0
	for _, it := range page {
		channel := ""
		if len(s.held) > 0 {
			channel = parseEvent(it).Channel
		}
		switch h, isHeld := s.held[channel]; {
		case !isHeld:
			size += len(it.Value)
			if len(batch) == s.limit || size > maxWebhookBytes && len(batch) > 0 {
				return batch
			}
			batch = append(batch, it)
		case len(batch) > 0:
		case !s.pass.channels[channel] && !readAt.Before(h.retryAt) && readAt.Sub(s.heldFailed) >= refusalPause:
			return []store.Item{it}
		default:
			s.pass.from = store.NameAfter(it.Name)
			s.pass.to = cmp.Or(s.pass.to, max(namePrefix(readAt.UnixNano()), s.pass.from))
			s.pass.channels[channel] = true
			s.pass.skipped++
		}
	}
	return batch
}

// send makes one attempt to deliver events. It returns an error if all events of the app must wait.
func (s *webhookSender) send(ctx context.Context, app *App, batch []store.Item) error {
	channel := parseEvent(batch[0]).Channel
	h, wasHeld := s.held[channel]
	err := s.post(ctx, app, batch)
	if err == nil {
		s.delivered.Add(int64(len(batch)))
		s.attempts, s.limit = 0, min(2*s.limit, maxWebhookEvents)
		delete(s.held, channel)
		if len(s.held) == 0 {
			s.setFailure(nil)
		}
		return s.queue.delete(ctx, batch)
	}
	if len(batch) == 1 && ctx.Err() == nil {
		s.held[channel] = heldChannel{h.attempts + 1, time.Now().Add(webhookBackoff(h.attempts))}
		if time.Since(batch[0].Expires.Add(-WebhookLifetime)) >= webhookRetryTime && s.queue.delete(ctx, batch) == nil {
			s.noteDropped(1, err.Error())
		}
	}
	switch status, _ := errors.AsType[statusError](err); {
	case wasHeld:
		s.heldFailed = time.Now()
	case status.mayBlameEvent():
		s.limit, s.retryAt = max(len(batch)/2, 1), time.Now().Add(refusalPause)
	default:
		s.limit = 1
		return err
	}
	s.noteFailure(err)
	return nil
}

func webhookBackoff(retries int) time.Duration {
	return pace.Jitter(pace.Backoff(minWebhookBackoff, maxWebhookBackoff, retries))
}

func (s *webhookSender) noteFailure(err error) {
	s.failures.Add(1)
	s.setFailure(err)
	if s.failureLog.Allow(10 * time.Second) {
		s.cfg.Log.Warn("events are not delivered to a Pusher webhook", "app", s.appID, "err", err)
	}
}

// statusError is the status of a response that does not accept the events.
type statusError int

func (e statusError) Error() string {
	return fmt.Sprintf("the backend answers %d %s", int(e), http.StatusText(int(e)))
}

// mayBlameEvent reports whether the backend has answered, and is neither down nor overloaded.
func (e statusError) mayBlameEvent() bool {
	return e != 0 && e != http.StatusTooManyRequests && e <= http.StatusNotImplemented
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
		return statusError(response.StatusCode)
	}
	return nil
}
