package webpush

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/wake"
)

// A job is a notification that is still to be sent to one subscription. It holds neither the
// message nor the endpoint, so deleting either of them cancels it.
type job struct {
	Key          string         `json:"key"`
	Subscription subscriptionID `json:"subscription"`
	// The job is about the messages with IDs from First to Last. First is the message that was not
	// acknowledged in time.
	First    int64     `json:"first"`
	Last     int64     `json:"last"`
	Created  time.Time `json:"created"`
	Expires  time.Time `json:"expires"`
	Failures int       `json:"failures,omitempty"`
}

// item returns j as an item of a queue. Its name begins with the time at which it is due.
func (j *job) item(q *queue, due time.Time) store.Item {
	value, _ := json.Marshal(j) // A job can always be encoded.
	return store.Item{Set: q.set, Name: fmt.Sprintf("%s %s %d %s", timeName(due), j.Subscription, j.First, j.Key), Value: value, Expires: j.Expires}
}

// timeName formats t so that the strings sort in the order of their times.
func timeName(t time.Time) string { return fmt.Sprintf("%012x", t.UnixMilli()) }

// parseTimeName returns when the job with the given name is due, in Unix milliseconds.
func parseTimeName(name string) int64 {
	digits, _, _ := strings.Cut(name, " ")
	milli, _ := strconv.ParseInt(digits, 16, 64) // It is 0 for a damaged name.
	return milli
}

// The jobs of one browser coordinate through two more items in the store:
//
//   - The progress item of a subscription has the version 2×First of its newest job, plus 1 once
//     that job is done. A job with a lower version is dropped. So a browser gets one notification
//     for a key after an outage, and a repeated wake-up does not repeat the notification.
//   - The pause item of a browser exists until the time that its push service has given in
//     Retry-After. The browser's jobs wait until then.

func (j *job) stateSet() string { return "webpush:state:" + j.Subscription.owner() }

func (j *job) progressItem(isDone bool) store.Item {
	it := store.Item{Set: j.stateSet(), Name: j.Subscription.browser() + j.Key, Version: 2 * j.First, Expires: j.Expires}
	if isDone {
		it.Version++
	}
	return it
}

func (j *job) pauseItem(until time.Time) store.Item {
	return store.Item{Set: j.stateSet(), Name: j.Subscription.browser(), Version: until.UnixMilli(), Expires: until}
}

// readState reports whether j is already done, or was replaced by a newer job. It also returns the
// time until which the push service has asked to get no requests for this browser, if any.
func (j *job) readState(ctx context.Context, items store.Items) (isObsolete bool, pausedUntil time.Time, err error) {
	queued := j.progressItem(false)
	found, err := items.GetItems(ctx, j.stateSet(), []string{queued.Name, j.Subscription.browser()})
	if err != nil {
		return false, time.Time{}, err
	}
	if pause := found[1]; pause != nil {
		pausedUntil = pause.Expires
	}
	return found[0] != nil && found[0].Version > queued.Version, pausedUntil, nil
}

// Notify implements wake.Notifier. It queues a notification for each subscription that the users
// have for the key of m, and fails only if the store does.
func (s *Service) Notify(ctx context.Context, m *message.Message, last int64, users []string) error {
	isWoken, prefix := make(map[string]bool, len(users)), ""
	for _, user := range users {
		isWoken[user] = true
	}
	if len(users) == 1 && users[0] != "" {
		prefix = ownerID(message.Holder{User: users[0]})
	}
	template := job{Key: m.Key, First: m.ID, Last: max(last, m.ID), Created: time.Now(), Expires: m.Expires}
	return s.registry.eachPage(ctx, m.Key, prefix, func(page []*subscription) error {
		var woken []*subscription
		for _, sub := range page {
			if isWoken[sub.Grant.User] {
				woken = append(woken, sub)
			}
		}
		return s.enqueue(ctx, template, woken)
	})
}

// enqueue stores a copy of j for each of the subscriptions.
func (s *Service) enqueue(ctx context.Context, j job, subscriptions []*subscription) error {
	var (
		items   []store.Item
		refused []wake.Result
		queues  = map[*queue]bool{}
	)
	for _, sub := range subscriptions {
		to, err := s.services.parseEndpoint(sub.Endpoint)
		// Keep the subscription, because its service may have been removed from webpush.services by
		// mistake.
		if err != nil {
			refused = append(refused, newResult(sub, answer{err: err}))
			continue
		}
		q := s.queues[to.service]
		j.Subscription, queues[q] = sub.id, true
		items = append(items, j.item(q, j.Created), j.progressItem(false))
	}
	if len(refused) > 0 {
		s.stats.countDropped(unknownService, len(refused))
		s.addResults(ctx, &j, refused...)
	}
	if err := s.cfg.Store.PutItems(ctx, items); err != nil {
		return fmt.Errorf("queue Web Push notifications: %w", err)
	}
	for q := range queues {
		q.signal()
	}
	return nil
}
