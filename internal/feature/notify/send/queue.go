package send

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/webpush"
)

// These are the names of the queues in the runner.
const (
	browserQueues = "browsers"
	phoneQueues   = "phones"
	ticketQueues  = "tickets"
)

const (
	pageJobs = 64
	// maxJobs limits the jobs in progress in each lane of a queue. APNs and FCM get maxFastJobs
	// while they accept requests.
	maxJobs     = webpush.MaxRequests
	maxFastJobs = 512
	// maxLargeMessages limits the jobs of a queue that hold a large message.
	maxLargeMessages = 64
	// restIfUnsaved delays the next attempt of a job that could not be removed from its queue.
	restIfUnsaved = 10 * time.Second
	overdueAfter  = time.Minute
)

// A queue holds the jobs of one push service or app.
type queue struct {
	*Service
	name     string // of the push service or app
	set      string
	browsers *webpush.Provider // nil for an app
	counters *stats
	health   health
	large    chan struct{} // see notify.Messages.NewReader
}

func (s *Service) newQueue(name, set string, browsers *webpush.Provider) *queue {
	q := &queue{Service: s, name: name, set: set, browsers: browsers, counters: &s.stats, large: make(chan struct{}, maxLargeMessages)}
	q.health = health{name: name, isApp: browsers == nil, log: s.cfg.Log.With("service", name)}
	if browsers == nil {
		q.counters = &s.phoneStats
	} else {
		q.health.isWildcard = browsers.IsWildcard
	}
	return q
}

// start adds q to the runner, under the given name.
func (q *queue) start(name string) {
	q.cfg.Jobs.Add(jobs.Queue{
		Name: name, Set: q.set, Leader: events.Key, Times: jobs.HexMillis,
		HasBulk: true, HasSmallBulk: true, HasHigh: true, Recency: recencyOf,
		Handle: q.handlePage, PageSize: pageJobs, MaxJobs: q.maxJobs, RestIfUnsaved: restIfUnsaved, Overdue: overdueAfter,
		IsOn:    func() bool { return q.browsers != nil || q.app() != nil },
		Observe: func(err error) { q.noteError(context.Background(), err) },
	})
}

// app returns the app of q, or nil if q is for browsers or its app is not configured.
func (q *queue) app() *provider.App {
	if q.browsers != nil {
		return nil
	}
	return q.cfg.Devices.FindApp(q.name)
}

func (q *queue) isExpo() bool {
	app := q.app()
	return app != nil && app.Service == "expo"
}

// maxJobs returns how many jobs of a lane may be in progress. The limit is low for Expo, because
// further requests would only wait for Expo's rate limit, and would delay urgent requests.
func (q *queue) maxJobs() int {
	if q.browsers != nil || q.isExpo() || q.health.err() != nil {
		return maxJobs
	}
	return maxFastJobs
}

var errUnknownApp = errors.New("no phone_app has the name of this phone's app")

// provider returns the provider of q, or nil if its app is not configured. The fingerprint changes
// with the settings of an app, and is empty for browsers.
func (q *queue) provider() (_ provider.Provider, fingerprint string) {
	if q.browsers != nil {
		return q.browsers, ""
	}
	if app := q.app(); app != nil {
		return app, "\x00" + app.Fingerprint // No key begins with this byte; see pauseItem.
	}
	return nil, ""
}

func (s *Service) addBrowserQueues() {
	for _, service := range s.cfg.WebPush.Providers() {
		for _, isPhone := range []bool{false, true} {
			q := s.newQueue(service.Name, browserQueueSet(service.Name, isPhone), service)
			s.queues = append(s.queues, q)
			q.start(browserQueues)
		}
	}
}

// browserQueueSet returns the set of a queue for browsers. Subscriptions without a key have their
// own set.
func browserQueueSet(service string, isPhone bool) string {
	if isPhone {
		return "phones:browser:" + service
	}
	return "webpush:queue:" + service
}

func (s *Service) appQueue(name string) *queue {
	if known, ok := s.apps.Load(name); ok {
		return known.(*queue)
	}
	q := s.newQueue(name, "phones:app:"+name, nil)
	if known, ok := s.apps.LoadOrStore(name, q); ok {
		return known.(*queue)
	}
	q.start(phoneQueues)
	q.startTickets()
	return q
}

// appQueues returns the queues of the current apps.
func (s *Service) appQueues() (all []*queue) {
	for _, app := range s.cfg.Devices.Apps() {
		all = append(all, s.appQueue(app.Name))
	}
	return all
}

// queueOf returns the queue for the jobs of d. It fails if the node may not use d's push service.
func (s *Service) queueOf(d *devices.Device) (*queue, error) {
	if d.App != "" {
		return s.appQueue(d.App), nil
	}
	service, err := s.cfg.WebPush.ServiceOf(d.Endpoint)
	set := browserQueueSet(service, d.ID.IsPhone())
	if i := slices.IndexFunc(s.queues, func(q *queue) bool { return q.set == set }); i >= 0 {
		return s.queues[i], nil
	}
	return nil, cmp.Or[error](err, devices.ErrOff)
}
