package send

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/pace"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/message"
	"gopush/internal/store"
)

const (
	// The wait after a failure doubles from minBackoff to maxBackoff.
	minBackoff = time.Second
	maxBackoff = 5 * time.Minute
	// restAfterFailure is the jobs.Result.Rest after a failure. A push service that is down
	// therefore gets at most maxJobs requests a second from each lane, however many jobs are due.
	restAfterFailure = time.Second
	// maxRefused is how many of a job's messages the service may refuse before the job ends.
	maxRefused = 4
)

// handleAnswer acts on the answer of a push service.
func (a *attempt) handleAnswer(ctx context.Context, answer provider.Answer) {
	q := a.queue
	if answer.Outcome == provider.Failed && ctx.Err() != nil {
		a.stored.Keep = true // The node is stopping, which is not a failure of the job.
		return
	}
	if answer.IsTooBig && !a.IsShort {
		q.counters.countRequest(q.name, provider.Failed)
		a.IsShort = true
		a.retryIn(0)
		return
	}
	q.counters.countRequest(q.name, answer.Outcome)
	q.health.note(answer, a.backoff())
	if answer.Outcome == provider.Gone {
		isRemoved, err := q.cfg.Devices.RemoveGone(context.WithoutCancel(ctx), a.device, answer)
		q.noteError(ctx, err)
		a.notes, a.isDropped = q.appendResult(a.notes, &a.delivery, answer, isRemoved), true
		return
	}
	a.addResult(answer)
	hasOtherMessages := a.shown != 0 && (a.First < a.Last || len(a.Replaced) > 0)
	switch {
	case answer.Outcome == provider.Failed:
		a.retryAfterFailure(answer)
	case answer.Outcome == provider.Refused && hasOtherMessages && len(a.Refused)+1 < maxRefused:
		a.Refused = append(a.Refused, a.shown) // The cause may be the options of this one message.
		a.IsShort = false
		a.retryIn(0)
	case answer.Outcome == provider.Refused:
		// If the job counted as done, it would cancel older jobs that it has overtaken.
		a.isDropped = true
	case a.Subject != "" && a.shownFirst > a.First:
		a.acceptReplacement(answer)
	default:
		a.addTicket(answer)
		a.markAccepted()
	}
}

// acceptReplacement ends a job that has shown a replacement of its message. It records the answer
// for the replacement, whose own job would otherwise make the device ring again.
func (a *attempt) acceptReplacement(answer provider.Answer) {
	newer := *a
	newer.span, newer.Deadline = span{a.shownFirst, a.shownFirst}, 0
	newer.addResult(answer)
	newer.addTicket(answer)
	newer.markAccepted()
	a.notes, a.isAccepted = newer.notes, true
}

// markAccepted ends a job whose notification the push service has accepted.
func (a *attempt) markAccepted() {
	a.isAccepted = true
	a.notes = append(a.notes, a.progressItem(true))
}

// handleUnsent handles an error that has kept the node from sending a request.
func (a *attempt) handleUnsent(ctx context.Context, cause error) {
	switch {
	case errors.Is(cause, audience.ErrUnsubscribed):
		a.drop(unsubscribed, nil)
	case errors.Is(cause, message.ErrToken) && a.Device.IsPhone():
		// The phone still serves other keys.
		a.drop(forbidden, fmt.Errorf("the user has no access to the key: %w", cause))
	case errors.Is(cause, message.ErrToken):
		a.queue.noteError(ctx, a.queue.cfg.Devices.Remove(ctx, a.device))
		a.drop(forbidden, fmt.Errorf("not sent, and the subscription was removed: %w", cause))
	case ctx.Err() != nil:
		a.stored.Keep = true
	default:
		a.queue.noteError(ctx, cause)
		a.addResult(provider.Answer{Err: fmt.Errorf("not sent yet: %w", cause)})
		a.retryAfterFailure(provider.Answer{})
	}
}

// drop ends the job without a notification. A cause that is not nil is recorded for operators.
func (a *attempt) drop(reason dropReason, cause error) {
	a.queue.counters.countDropped(reason, 1)
	a.isDropped = true
	if cause != nil {
		a.addResult(provider.Answer{Err: cause})
	}
}

// A skipError is recorded for a job whose messages no longer deserve a notification.
type skipError notify.Skip

func (e skipError) Error() string { return "no longer needed (" + string(e) + ")" }

// dropSkipped ends a job that has nothing to show, and records the reason.
func (a *attempt) dropSkipped() {
	cause := skipError(cmp.Or(a.skip, notify.SkipGone))
	switch {
	case len(a.Refused) > 0: // The refusal is the reason, and is recorded already.
		a.drop(acknowledged, nil)
	case a.skip == notify.SkipOutdated:
		a.drop(outdated, cause)
	case a.skip == notify.SkipOmitted:
		a.drop(replaced, cause)
	default:
		a.drop(acknowledged, cause)
	}
}

// discard ends the job of an erased user without storing anything. If another attempt was planned,
// the notification counts as dropped.
func (a *attempt) discard() {
	if a.stored.Keep || len(a.stored.Next) > 0 {
		a.queue.counters.countDropped(unsubscribed, 1)
	}
	a.notes, a.stored.Next = nil, nil
	a.stored.Keep, a.isDropped = false, true
}

// backoff returns the minimum wait after the next failure of j.
func (j *job) backoff() time.Duration { return pace.Backoff(minBackoff, maxBackoff, j.Failures) }

// retryIn replaces the job by one that is due after the given time.
func (a *attempt) retryIn(wait time.Duration) {
	next := a.item(a.queue, time.Now().Add(wait))
	a.stored.Next = append(a.stored.Next, next)
	a.stored.Keep = next.Name == a.stored.Name // The new item must not be deleted as the old one.
}

func (a *attempt) retryAfterFailure(answer provider.Answer) {
	if !answer.IsMismatch { // A mismatch concerns one phone, so it does not slow down the queue.
		a.stored.Rest = restAfterFailure
	}
	isPause := answer.RetryAfter > 0 && !answer.IsForThisOnly
	if isPause {
		a.stored.Next = []store.Item{pauseItem(a.Device, a.fingerprint, time.Now().Add(answer.RetryAfter))}
	}
	if isPause && a.queue.browsers == nil {
		a.lookAgainWithin(answer.RetryAfter)
		return
	}
	backoff := a.backoff()
	a.Failures++
	a.retryIn(max(backoff, answer.RetryAfter) + rand.N(backoff/2))
}

// awaitPause makes the job wait while its device must get no requests.
func (a *attempt) awaitPause(until time.Time) {
	if a.queue.browsers != nil {
		a.retryIn(time.Until(until) + rand.N(minBackoff))
		return
	}
	if a.Failures == 0 {
		answer := provider.Unsent(fmt.Errorf("after an earlier failure, the phone gets no requests until %s", until.UTC().Format(time.RFC3339)))
		answer.RetryAfter = time.Until(until)
		a.addResult(answer)
	}
	a.lookAgainWithin(time.Until(until))
}

// lookAgainWithin plans the next attempt for a job that must wait. The attempt is due before the
// end of a long pause, because a test or a change of the app's settings can end the pause early.
func (a *attempt) lookAgainWithin(pause time.Duration) {
	wait := min(a.backoff(), max(pause, minBackoff))
	a.Failures++
	a.retryIn(wait + rand.N(wait/2))
}

// addResult records an answer for operators.
func (a *attempt) addResult(answer provider.Answer) {
	a.notes = a.queue.appendResult(a.notes, &a.delivery, answer, false)
}

// appendResult appends the item that records an answer, and charges it to the owner of the device.
// If that owner's quota is used up, it appends nothing.
func (s *Service) appendResult(items []store.Item, d *delivery, answer provider.Answer, isRemoved bool) []store.Item {
	payer := d.device.Credential.Payer()
	if d.IsBadge || s.cfg.Quota.Check(payer, quota.WebPush) != nil {
		return items
	}
	r := notify.Result{
		User: d.device.Credential.User, Target: string(d.Device), Time: time.Now(), Keep: cmp.Or(d.Keep, notify.Retention),
		Status: answer.Status, Reason: answer.Reason, IsRetried: answer.Outcome == provider.Failed, IsRemoved: isRemoved,
		IsPhone: d.device.App != "", IsPaused: answer.RetryAfter > 0 && !answer.IsForThisOnly, Label: d.device.Label(),
	}
	if r.IsPhone {
		r.Receiver, r.Remedy = d.device.App, answer.Remedy
	} else {
		r.Receiver = d.device.Host()
	}
	if answer.Err != nil {
		r.Error = answer.Err.Error()
	}
	if skip, ok := errors.AsType[skipError](answer.Err); ok {
		r.Skip = notify.Skip(skip)
		r.Target += notify.SkipSuffix
	}
	if d.Failures == 0 || r.Skip != "" { // The answer to a retry only replaces an earlier one.
		s.cfg.Quota.Charge(payer, quota.Timed(quota.WebPush, d.Key, notify.ResultBytes+len(d.Key)+2*len(r.User)+len(r.Error)+len(r.Remedy), r.Keep))
	}
	return append(items, r.Item(d.Key, d.First))
}
