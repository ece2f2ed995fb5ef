package webpush

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/sleep"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/store"
)

// A job is a notification that is still to be sent to one subscription. It holds neither the
// message nor the endpoint, so deleting either of them cancels it.
type job struct {
	Key          string         `json:"key"`
	Subscription subscriptionID `json:"subscription"`
	// PhoneSince is subscription.Since. It keeps a later registration of the same token from reviving
	// the jobs that a ban, an erasure or a sign-out has ended.
	PhoneSince int64 `json:"phone_since,omitempty"`
	// The job is about the messages with IDs from First to Last. First is the message that was not
	// acknowledged in time.
	First    int64         `json:"first"`
	Last     int64         `json:"last"`
	Created  time.Time     `json:"created"`
	Expires  time.Time     `json:"expires"`
	Failures int           `json:"failures,omitempty"`
	Keep     time.Duration `json:"keep,omitempty"` // see wake.Notification
	// OmitsMsg is set when the push service has found the notification with the payload too large.
	OmitsMsg bool `json:"omits_msg,omitempty"`
	// IsBadge means that the job only updates the badge. First then orders such jobs.
	IsBadge bool `json:"is_badge,omitempty"`
	// IsReopened means that the job was done, but its receipt has reported a failure.
	IsReopened bool `json:"is_reopened,omitempty"`

	// The following fields describe the attempt in progress.
	fingerprint string // see Service.providerOf
	isDeferred  bool   // the job waits for a reason of its own, so its worker needs no rest
}

// item returns j as an item of a queue. Its name begins with the time at which it is due.
func (j *job) item(q *queue, due time.Time) store.Item {
	value, _ := json.Marshal(j) // A job can always be encoded.
	return store.Item{Set: q.set, Name: fmt.Sprintf("%s %s %d %s", timeName(due), j.Subscription, j.First, j.Key), Value: value, Expires: j.Expires}
}

// firstDue returns when the first attempt of j is due. A repeated wake-up gets the same time, and
// so overwrites its waiting jobs.
//
// The time is a little before that of the wake-up, by an amount that shuffles the jobs. If a room
// is woken again before all its jobs are done, the rest are replaced. In a fixed order, that would
// always be the jobs of the same members, who would never be notified.
func (j *job) firstDue() time.Time {
	hash := sha256.Sum256(fmt.Append(nil, j.Subscription, j.First))
	return j.Created.Add(-time.Duration(hash[0]) * time.Millisecond)
}

// timeName formats t so that the strings sort in the order of their times.
func timeName(t time.Time) string { return fmt.Sprintf("%012x", t.UnixMilli()) }

// parseTimeName returns when the job with the given name is due, in Unix milliseconds.
func parseTimeName(name string) int64 {
	digits, _, _ := strings.Cut(name, " ")
	milli, _ := strconv.ParseInt(digits, 16, 64) // It is 0 for a damaged name.
	return milli
}

// The jobs of one device coordinate through two more items in the store:
//
//   - The progress item of a subscription has the version 2×First of its newest job, plus 1 once
//     that job is done. A job with a lower version is dropped. So a browser gets one notification
//     for a key after an outage, and a repeated wake-up does not repeat the notification.
//   - The pause item of a device exists until the time that its push service has given in
//     Retry-After. The device's jobs wait until then, or until the settings of its app change.

func (j *job) stateSet() string { return "webpush:state:" + j.Subscription.owner() }

func (j *job) progressItem(isDone bool) store.Item {
	it := store.Item{Set: j.stateSet(), Name: j.Subscription.device() + j.Key, Version: 2 * j.First, Expires: j.Expires}
	if j.IsBadge {
		it.Name += "\x00"
	}
	if isDone {
		it.Version++
	}
	return it
}

func (j *job) pauseItem(until time.Time) store.Item {
	return store.Item{Set: j.stateSet(), Name: j.Subscription.device() + j.fingerprint, Version: until.UnixMilli(), Expires: until}
}

// readState reports whether j is already done, or was replaced by a newer job. It also returns the
// time until which the push service has asked to get no requests for this device, if any.
func (j *job) readState(ctx context.Context, items store.Items) (isObsolete bool, pausedUntil time.Time, err error) {
	queued := j.progressItem(j.IsReopened)
	found, err := items.GetItems(ctx, j.stateSet(), []string{queued.Name, j.pauseItem(time.Time{}).Name})
	if err != nil {
		return false, time.Time{}, err
	}
	if pause := found[1]; pause != nil {
		pausedUntil = pause.Expires
	}
	return found[0] != nil && found[0].Version > queued.Version, pausedUntil, nil
}

// Notify implements wake.Notifier. It queues a job for each phone of the notifications' users, and
// for each subscription that they have for key. It fails only if the store does.
func (s *Service) Notify(ctx context.Context, key string, notifications []wake.Notification) error {
	jobs := map[string]*job{} // by user
	for _, n := range notifications {
		j := &job{Key: key, First: n.Message, Last: max(n.Last, n.Message), Created: n.Time, Expires: n.Expires, Keep: n.Keep}
		if now := time.Now(); j.Created.After(now) { // Another leader's clock was ahead.
			j.Created = now
		}
		for _, user := range n.Users {
			// A newer job would replace an older one, so only the newest is queued.
			if other := jobs[user]; other == nil || other.First < j.First {
				jobs[user] = j
			}
		}
	}
	prefix := ""
	if len(jobs) == 1 {
		prefix = prefixOf(notifications[0].Users[0])
	}
	// A browser that is registered both with and without the key gets one notification.
	queued := map[subscriptionID]bool{}
	err := s.eachPageIfOn(ctx, key, prefix, func(ctx context.Context, page []*subscription) error {
		for _, sub := range page {
			queued[sub.id] = !sub.isDamaged
		}
		return s.enqueue(ctx, jobs, page)
	})
	if err != nil {
		return err
	}
	return s.enqueuePhones(ctx, jobs, func(p *subscription) bool { return queued[p.id[:subscriptionIDBytes]] })
}

// enqueuePhones stores a job for each phone whose user has one in jobs, unless it is skipped.
func (s *Service) enqueuePhones(ctx context.Context, jobs map[string]*job, isSkipped func(*subscription) bool) error {
	for users := range slices.Chunk(slices.Collect(maps.Keys(jobs)), pageSize) {
		pageCtx, cancel := context.WithTimeout(ctx, s.registry.pageTimeout)
		phones, err := s.registry.phonesOf(pageCtx, users...)
		if err == nil {
			err = s.enqueue(pageCtx, jobs, slices.DeleteFunc(phones, isSkipped))
		}
		if cancel(); err != nil {
			return err
		}
	}
	return nil
}

// enqueue stores a job for each of the subscriptions whose user has one in jobs.
func (s *Service) enqueue(ctx context.Context, jobs map[string]*job, subscriptions []*subscription) error {
	var (
		items   []store.Item
		refused = map[*job][]wake.Result{}
		queues  = map[*queue]bool{}
	)
	for _, sub := range subscriptions {
		template := jobs[sub.Credential.User]
		if template == nil || sub.isDamaged {
			continue
		}
		q, err := s.queueOf(sub)
		// Keep the subscription, because its service may have been removed from webpush.services by
		// mistake.
		if err != nil {
			s.stats.countDropped(unknownService, 1)
			refused[template] = s.appendResult(refused[template], template, sub, provider.Answer{Err: err})
			continue
		}
		if p, _ := s.providerOf(q); p == nil {
			// This only logs. The status ignores the app, which may have been removed on purpose.
			q.health.note(provider.Answer{Outcome: provider.Refused, Err: errUnknownApp}, 0)
			refused[template] = s.appendResult(refused[template], template, sub, provider.Unsent(errUnknownApp))
		}
		j := *template
		j.Subscription, j.PhoneSince, queues[q] = sub.id, sub.Since, true
		item, progress := j.item(q, j.firstDue()), j.progressItem(false)
		s.cfg.Quota.Charge(sub.Credential.payer(), quota.Item(quota.WebPush, j.Key, &item), quota.Item(quota.WebPush, j.Key, &progress))
		items = append(items, item, progress)
	}
	for j, results := range refused {
		s.noteError(ctx, s.cfg.AddResults(ctx, j.Key, j.First, results...))
	}
	if len(items) == 0 {
		return nil
	}
	if err := s.cfg.Store.PutItems(ctx, items); err != nil {
		return fmt.Errorf("store jobs: %w", err)
	}
	for q := range queues {
		sleep.Signal(q.added)
	}
	return nil
}
