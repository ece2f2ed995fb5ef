package webpush

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"gopush/internal/base/pace"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	// The wait after a failure doubles from minBackoff to maxBackoff.
	minBackoff = time.Second
	maxBackoff = 5 * time.Minute
	// restAfterFailure is how long a worker pauses after a failure. A push service that is down
	// therefore gets at most maxActiveJobs requests a second, however many jobs are due.
	restAfterFailure = time.Second
	// restAfterStoreError delays the next attempt of a job that could not be removed from its
	// queue.
	restAfterStoreError = 10 * time.Second
)

// work makes one attempt to send the job in the given item, and then removes the item. A retry is
// stored as a new item. It returns how long the worker should pause.
func (s *Service) work(ctx context.Context, q *queue, it store.Item) (rest time.Duration) {
	var j job
	var next []store.Item
	if json.Unmarshal(it.Value, &j) != nil || len(j.Subscription) != subscriptionIDBytes && !j.Subscription.isPhone() {
		s.cfg.Log.Error("a stored Web Push notification is damaged, and is dropped")
	} else if next = s.attempt(ctx, q, &j); len(next) > 0 && ctx.Err() != nil {
		return 0 // The node is stopping, which is not a failure of the job.
	}
	// A node that is stopping completes these writes, so that the notification is not sent again.
	writeCtx, cancel := s.withStoreTimeout(context.WithoutCancel(ctx))
	defer cancel()
	// Skip an empty write: a full store would refuse it, and the job could then never be removed.
	if len(next) > 0 {
		if err := s.cfg.Store.PutItems(writeCtx, next); err != nil {
			s.noteError(ctx, err)
			return restAfterStoreError
		}
		if !j.isDeferred {
			rest = restAfterFailure
		}
	}
	if err := s.cfg.Store.DeleteItems(writeCtx, []store.Item{it}); err != nil {
		s.noteError(ctx, err)
		return restAfterStoreError
	}
	return rest
}

// attempt sends the notification of j, if it is still needed. It returns the items with which the
// job is repeated later, or nothing if the job has ended.
func (s *Service) attempt(ctx context.Context, q *queue, j *job) []store.Item {
	readCtx, cancel := context.WithTimeout(ctx, 4*s.cfg.StoreTimeout+maxHookTime)
	defer cancel()
	_, j.fingerprint = s.providerOf(q)
	isObsolete, pausedUntil, err := j.readState(readCtx, s.cfg.Store)
	if isObsolete {
		q.stats.countDropped(replaced, 1)
		return nil
	}
	var sub *subscription
	if err == nil {
		sub, err = s.findSubscription(readCtx, j)
	}
	if err != nil || sub == nil {
		return s.handleUnsent(ctx, q, j, sub, cmp.Or(err, errUnsubscribed))
	}
	switch current, err := s.queueOf(sub); {
	case err != nil:
		return s.handleUnsent(ctx, q, j, sub, err)
	case current != q: // The token has been registered for another app.
		j.isDeferred = true
		return []store.Item{j.item(current, time.Now())}
	case !pausedUntil.IsZero():
		return s.handlePause(readCtx, q, j, sub, pausedUntil)
	}
	n, err := s.prepare(readCtx, j, sub)
	switch {
	case err != nil:
		return s.handleUnsent(ctx, q, j, sub, err)
	case n == nil:
		q.stats.countDropped(acknowledged, 1)
		return nil
	}
	copied := *j
	a := s.send(ctx, q, n, func() error { return s.confirm(ctx, &copied) })
	if errors.Is(a.Err, errUnconfirmed) {
		return s.handleUnsent(ctx, q, j, sub, a.Err)
	}
	// Mozilla takes only about 3,000 bytes for Firefox on Android, and the endpoint does not show that.
	if a.Status == http.StatusRequestEntityTooLarge && sub.App == "" {
		if _, hasMsg := encodeContent(n.Message, !n.OmitsContent); hasMsg {
			q.stats.countRequest(q.service, provider.Failed)
			j.OmitsMsg = true
			return s.attempt(ctx, q, j)
		}
	}
	return s.handleAnswer(ctx, q, j, sub, a)
}

// handlePause returns the item with which j waits while its device must get no requests.
func (s *Service) handlePause(ctx context.Context, q *queue, j *job, sub *subscription, until time.Time) []store.Item {
	if q.browsers != nil {
		return []store.Item{j.item(q, until.Add(rand.N(minBackoff)))}
	}
	if j.Failures == 0 {
		s.addResult(ctx, j, sub, provider.Unsent(fmt.Errorf("after an earlier failure, the phone gets no requests until %s", until.UTC().Format(time.RFC3339))))
	}
	j.isDeferred = true
	return j.planRetry(q, time.Until(until))[:1]
}

// maxHookTime is the highest value of the setting hooks.timeout.
const maxHookTime = time.Minute

// handleUnsent handles an error that has kept the node from sending a request. It returns the items
// for a retry, or nil if the job has ended.
func (s *Service) handleUnsent(ctx context.Context, q *queue, j *job, sub *subscription, cause error) []store.Item {
	writeCtx, cancel := s.withStoreTimeout(ctx)
	defer cancel()
	switch {
	case errors.Is(cause, errUnsubscribed):
		q.stats.countDropped(unsubscribed, 1)
		return nil
	case sub == nil: // The store has failed.
		s.noteError(ctx, cause)
		return j.planRetry(q, 0)
	case errors.Is(cause, message.ErrToken) && sub.id.isPhone(): // The phone still serves other keys.
		q.stats.countDropped(forbidden, 1)
		s.addResult(writeCtx, j, sub, provider.Answer{Err: fmt.Errorf("the user has no access to the key: %w", cause)})
		return nil
	case errors.Is(cause, message.ErrToken):
		q.stats.countDropped(forbidden, 1)
		s.noteError(ctx, s.registry.remove(writeCtx, sub))
		s.addResult(writeCtx, j, sub, provider.Answer{Err: fmt.Errorf("not sent, and the subscription was removed: %w", cause)})
		return nil
	case errors.Is(cause, errUnknownService), errors.Is(cause, errEndpoint):
		q.stats.countDropped(unknownService, 1)
		s.addResult(writeCtx, j, sub, provider.Answer{Err: cause})
		return nil
	}
	s.noteError(ctx, cause)
	s.addResult(writeCtx, j, sub, provider.Answer{Err: fmt.Errorf("not sent yet: %w", cause)})
	return j.planRetry(q, 0)
}

// handleAnswer acts on the answer of a push service. It returns the items for a retry, or nil if
// the job has ended.
func (s *Service) handleAnswer(ctx context.Context, q *queue, j *job, sub *subscription, a provider.Answer) []store.Item {
	if a.Outcome == provider.Failed && ctx.Err() != nil {
		return j.planRetry(q, 0)
	}
	writeCtx, cancel := s.withStoreTimeout(context.WithoutCancel(ctx))
	defer cancel()
	q.stats.countRequest(q.service, a.Outcome)
	q.health.note(a, j.backoff())
	if a.Outcome == provider.Gone {
		s.noteError(ctx, s.removeGone(writeCtx, sub, a))
	}
	s.addResult(writeCtx, j, sub, a)
	switch a.Outcome {
	case provider.Failed:
		j.isDeferred = a.IsMismatch
		return j.planRetry(q, a.RetryAfter)
	case provider.Accepted, provider.Refused:
		// If this write fails, a notification may be repeated, but none is lost.
		s.noteError(ctx, s.cfg.Store.PutItems(writeCtx, append(s.ticketItems(j, sub, a), j.progressItem(true))))
	}
	return nil
}

// backoff returns the minimum wait after the next failure of j.
func (j *job) backoff() time.Duration { return pace.Backoff(minBackoff, maxBackoff, j.Failures) }

// planRetry counts a failure, and returns the job's next item, followed by any pause item. The
// parameter "retryAfter" is the wait that the push service has asked for, or 0.
func (j *job) planRetry(q *queue, retryAfter time.Duration) []store.Item {
	now, backoff := time.Now(), j.backoff()
	j.Failures++
	wait := max(backoff, retryAfter)
	if q.browsers == nil {
		// The pause item keeps the job from being sent too early. The job looks again sooner, in case
		// the settings of its app are corrected.
		wait = min(backoff, max(cmp.Or(retryAfter, backoff), minBackoff))
		backoff = wait
	}
	items := []store.Item{j.item(q, now.Add(wait+rand.N(backoff/2)))}
	if retryAfter > 0 {
		items = append(items, j.pauseItem(now.Add(retryAfter)))
	}
	return items
}
