// Package send notifies browsers and phones.
//
//	wake ── Notify ──> one job for each device, in the queue of its push service or app (enqueue.go)
//	page of due jobs ──> read the devices, their states and their positions             (page.go)
//	each job ──> still allowed? which message? ──> confirm ──> provider                 (attempt.go)
//	answer ──> result for operators, and possibly a retry                               (answer.go)
//
// Notify only stores jobs, so package wake never waits for a push service. Each service has its own
// queue and connections, so it cannot delay another. A job leaves its queue only after the service
// has answered, so a notification is sent at least once, and any node can take over.
package send

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/access/quota"
	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/devices"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/webpush"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// Settings has the settings that a reload can change.
type Settings struct {
	Timeout time.Duration // for one request to a push service
	TTL     time.Duration // how long after its deadline a notification is still wanted
	Urgency string
}

// Config configures a Service. All fields are required, except where a comment says otherwise.
type Config struct {
	Settings func() Settings
	Access   func() *auth.Access
	// Inboxes is userkeys.Index.Inboxes. If it is nil, a badge counts auth.Access.PersonalKeys.
	Inboxes func(ctx context.Context, user string) (keys []string, more bool, err error)

	Jobs     *jobs.Runner
	Devices  *devices.Service
	Audience *audience.Audience
	WebPush  *webpush.Protocol
	Messages *notify.Messages
	// Unread returns the number of messages in the key of g that user has not read.
	Unread func(ctx context.Context, g grant.Grant, user string) (int, error)
	// WasErased reports whether user was erased after the given time. The field may be nil.
	WasErased func(user string, after time.Time) bool

	Items        store.Items
	StoreTimeout time.Duration
	Quota        *quota.Limiter // may be nil
	Nodes        peers.Nodes    // only the leader of package events sends
	Errors       *notify.ErrorLog
	Log          *slog.Logger
}

// Service queues and sends notifications. It is safe for concurrent use.
type Service struct {
	cfg               Config
	stats, phoneStats stats
	queues            []*queue // of the push services for browsers; empty while Web Push is off
	// apps maps the name of each app that the node has seen to its *queue. If an app is removed
	// from the configuration, its queue keeps its jobs until the app is added again.
	apps        sync.Map
	staleBadges chan string // the users who have read messages
	unsaved     unsavedJobs
	running     runningJobs
}

// New returns a Service, and adds its queues to the runner.
func New(cfg Config) *Service {
	cfg.Items = timed.Items(cfg.Items, 4*cfg.StoreTimeout)
	s := &Service{cfg: cfg, stats: newStats(), phoneStats: newPhoneStats(), staleBadges: make(chan string, maxWaitingReaders)}
	if cfg.WebPush.IsOn() {
		s.addBrowserQueues()
	}
	return s
}

// IsOn reports whether the node can notify any device. A reload can change that.
func (s *Service) IsOn() bool { return s.cfg.Devices.IsOn() }

// SetApps replaces the apps of the devices, and serves their queues.
func (s *Service) SetApps(apps []*provider.App) {
	previous := s.cfg.Devices.Apps()
	s.cfg.Devices.SetApps(apps)
	for _, app := range apps {
		if !slices.Contains(previous, app) {
			s.appQueue(app.Name).health.reset()
		}
		s.phoneStats.addService(app.Name)
	}
}

// Run queues the updates of badges until ctx ends, and then closes the apps.
func (s *Service) Run(ctx context.Context) {
	s.runBadges(ctx)
	for _, app := range s.cfg.Devices.Apps() {
		app.Close()
	}
}
