package webpush

import (
	"cmp"
	"crypto/x509"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"gopush/internal/base/sleep"
	"gopush/internal/feature/notify/provider"
)

// appTable holds the configured apps. The queue of an app that has left the configuration stays, and
// rests with its jobs until the app is back.
type appTable struct {
	current atomic.Pointer[[]*provider.App]
	queues  sync.Map      // has a *queue for the name of each app that the node has met
	changed chan struct{} // capacity 1; signals that Run must start new queues
}

// Apps returns the current apps. The caller must not change the slice.
func (s *Service) Apps() []*provider.App { return *s.apps.current.Load() }

// RootCAs returns Config.RootCAs, which also apply to apps.
func (s *Service) RootCAs() *x509.CertPool { return s.cfg.RootCAs }

// SetApps replaces the apps, and closes those that are no longer among them.
func (s *Service) SetApps(apps []*provider.App) {
	previous := *s.apps.current.Swap(&apps)
	for _, old := range previous {
		if !slices.Contains(apps, old) {
			old.Close()
		}
	}
	for _, app := range apps {
		if !slices.Contains(previous, app) {
			s.appQueue(app.Name).health.reset()
		}
		s.phoneStats.addService(app.Name)
		s.hadPhones.Store(true)
	}
	sleep.Signal(s.apps.changed)
}

// findApp returns the app with the given name, or nil.
func (s *Service) findApp(name string) *provider.App {
	for _, app := range s.Apps() {
		if app.Name == name {
			return app
		}
	}
	return nil
}

func (s *Service) appQueue(name string) *queue {
	q, ok := s.apps.queues.Load(name)
	if !ok {
		fresh := newQueue("phones:app:"+name, pushService{name: name}, &s.phoneStats, s.cfg.Log)
		q, _ = s.apps.queues.LoadOrStore(name, fresh)
	}
	return q.(*queue)
}

// appQueues returns the queues of the current apps.
func (s *Service) appQueues() (all []*queue) {
	for _, app := range s.Apps() {
		all = append(all, s.appQueue(app.Name))
	}
	return all
}

var errUnknownApp = errors.New("no phone_app has the name of this phone's app")

// providerOf returns the provider of q, or nil if its app is not configured. The fingerprint changes
// with the settings of an app, and is empty for browsers.
func (s *Service) providerOf(q *queue) (_ provider.Provider, fingerprint string) {
	if q.browsers != nil {
		return q.browsers, ""
	}
	if app := s.findApp(q.service.name); app != nil {
		return app, "\x00" + app.Fingerprint // No key begins with this byte; see job.pauseItem.
	}
	return nil, ""
}

// queueOf returns the queue for the jobs of sub.
func (s *Service) queueOf(sub *subscription) (*queue, error) {
	if sub.App != "" {
		return s.appQueue(sub.App), nil
	}
	to, err := s.services.parseEndpoint(sub.Endpoint)
	set := browserQueueSet(to.service, sub.id.isPhone())
	if i := slices.IndexFunc(s.queues, func(q *queue) bool { return q.set == set }); i >= 0 {
		return s.queues[i], nil
	}
	return nil, cmp.Or[error](err, errOff)
}

// browserQueueSet returns the set of a queue for browsers. Subscriptions without a key have their
// own, because nodes before 0.5.0 would drop their jobs.
func browserQueueSet(service string, isPhone bool) string {
	if isPhone {
		return "phones:browser:" + service
	}
	return "webpush:queue:" + service
}
