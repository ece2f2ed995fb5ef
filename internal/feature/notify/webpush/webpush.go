// Package webpush keeps the subscriptions of browsers and phones, and sends their notifications. It
// is the notifier of package wake. The provider for browsers (RFC 8030, 8291 and 8292) is in this
// package, and those for apps are in package provider.
//
//	browser or app ── subscription ──> store
//	wake ── Notify ──> one queue for each push service or app, in the store
//	leader:  job that is due ──> still allowed? still unacknowledged? ──> provider ──> push service
//
// Notify only stores jobs, so package wake never waits for a push service. Each service has its own
// queue, workers and connections, so it cannot delay another. A job leaves its queue only after the
// service has answered, so a notification is sent at least once, and any node can take over.
package webpush

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/access/authority"
	"gopush/internal/access/quota"
	"gopush/internal/base/sleep"
	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/feature/notify/wake"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// Settings has the settings that a reload can change.
type Settings struct {
	Timeout    time.Duration // for one request to a push service
	TTL        time.Duration // how long a push service keeps a notification
	Urgency    string
	Keep       time.Duration // how long a subscription lasts
	MaxPerUser int

	PositionsKeep time.Duration // the setting positions_keep
}

// Store is the part of the store that a Service uses.
type Store interface {
	store.Items
	Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error)
	Token(ctx context.Context, key string, hash [32]byte) (lifetime time.Duration, expires time.Time, found bool, err error)
}

// Config configures a Service. All fields are required, except where a comment says otherwise.
type Config struct {
	Contact    string            // if empty, Web Push is off, but subscriptions can still be removed
	PrivateKey *ecdsa.PrivateKey // if nil, the key is kept in the store
	Services   []string          // the setting webpush.services
	RootCAs    *x509.CertPool    // if nil, those of the system are used
	Client     *http.Client      // replaces the network in tests; may be nil
	UserAgent  string
	Settings   func() Settings

	Store        Store
	StoreTimeout time.Duration
	Quota        *quota.Limiter // may be nil
	Nodes        peers.Nodes    // only the leader of package events sends

	Authority *authority.Authority
	// Acknowledged returns the highest position that a user or a token has in key, or 0.
	Acknowledged func(ctx context.Context, key string, owner message.Holder) (int64, error)
	// Dismissals is positions.Service.Dismissals. Current returns the current version of a message
	// that has been replaced or edited, or nil. Both fields may be nil.
	Dismissals func(ctx context.Context, m *message.Message, owners []message.Holder) ([]positions.Dismissal, error)
	Current    func(ctx context.Context, key string, id int64) (*message.Message, error)
	// Unread returns the number of messages in the key of g that user has not read.
	Unread func(ctx context.Context, g grant.Grant, user string) (int, error)
	// AppendEvents is events.Log.Append, or nil if events are off.
	AppendEvents func(ctx context.Context, events ...events.Event) error
	// AddResults is wake.Service.AddResults.
	AddResults func(ctx context.Context, key string, id int64, results ...wake.Result) error

	Log *slog.Logger
}

// Service keeps subscriptions and sends notifications. It is safe for concurrent use.
type Service struct {
	cfg      Config
	key      keySource
	registry registry
	services pushServices
	queues   []*queue      // of the push services for browsers; empty while Web Push is off
	readers  chan struct{} // semaphore that limits the concurrent reads of messages to maxReaders
	stats    stats

	apps        appTable
	phoneStats  stats
	staleBadges chan string // the users who have read messages
	// hadPhones is set once the node has had an app, or has found a phone in the store.
	hadPhones atomic.Bool
}

// maxReaders limits how many messages are read at once. They can be much larger than their
// notifications.
const maxReaders = 8

// New returns a Service. Call Run to start it.
func New(cfg Config) (*Service, error) {
	s := &Service{
		cfg: cfg, services: parseServices(cfg.Services),
		readers: make(chan struct{}, maxReaders), stats: newStats(),
		phoneStats: newPhoneStats(), staleBadges: make(chan string, maxWaitingReaders),
	}
	s.apps.changed = make(chan struct{}, 1)
	s.apps.current.Store(new([]*provider.App))
	s.registry = registry{items: cfg.Store, quota: cfg.Quota, pageTimeout: 10 * cfg.StoreTimeout, log: s.logDamage}
	s.key.items, s.key.isConfigured = cfg.Store, cfg.PrivateKey != nil
	if cfg.PrivateKey != nil {
		key, err := newVAPIDKey(cfg.PrivateKey)
		if err != nil {
			return nil, fmt.Errorf("webpush.private_key: %w", err)
		}
		s.key.current.Store(key)
	}
	if !s.hasWebPush() {
		return s, nil
	}
	for _, service := range s.services {
		browsers := &browserProvider{s, cmp.Or(cfg.Client, newClient(service, cfg.RootCAs))}
		for _, isPhone := range []bool{false, true} {
			q := newQueue(browserQueueSet(service.name, isPhone), service, &s.stats, cfg.Log)
			q.browsers, s.queues = browsers, append(s.queues, q)
		}
	}
	return s, nil
}

// IsOn reports whether the node offers Web Push or has an app. A reload can change that.
func (s *Service) IsOn() bool { return s.hasWebPush() || len(s.Apps()) > 0 }

func (s *Service) hasWebPush() bool { return s.cfg.Contact != "" }

// keySyncInterval is how often a node compares its VAPID key with that in the store.
const keySyncInterval = time.Minute

// Run sends notifications while this node is the leader. It returns when ctx ends.
func (s *Service) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	tasks.Go(func() { s.syncKey(ctx) })
	tasks.Go(func() { s.runBadges(ctx) })
	tasks.Go(func() { s.detectPhones(ctx) })
	for isStarted := map[*queue]bool{}; ctx.Err() == nil; {
		for _, q := range append(s.appQueues(), s.queues...) {
			if !isStarted[q] {
				isStarted[q] = true
				tasks.Go(func() { s.runQueue(ctx, q) })
				tasks.Go(func() { s.runTickets(ctx, q) })
			}
		}
		select {
		case <-s.apps.changed:
		case <-ctx.Done():
		}
	}
	tasks.Wait()
	for _, app := range s.Apps() {
		app.Close()
	}
}

func (s *Service) syncKey(ctx context.Context) {
	for s.hasWebPush() && ctx.Err() == nil {
		syncCtx, cancel := s.withStoreTimeout(ctx)
		if err := s.key.sync(syncCtx); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("the VAPID key cannot be read from the store", "err", err)
		}
		cancel()
		sleep.For(ctx, keySyncInterval)
	}
}

// eachPageIfOn is registry.eachPage, but does nothing while Web Push is off.
func (s *Service) eachPageIfOn(ctx context.Context, key, prefix string, visit func(context.Context, []*subscription) error) error {
	if !s.hasWebPush() {
		return nil
	}
	return s.registry.eachPage(ctx, key, prefix, visit)
}

// Users implements wake.Notifier.
func (s *Service) Users(ctx context.Context, key string) (users []string, err error) {
	if users, err = s.ownersWithPhones(ctx, key); err != nil {
		return nil, err
	}
	err = s.eachPageIfOn(ctx, key, "", func(_ context.Context, page []*subscription) error {
		for _, sub := range page {
			if !sub.isDamaged {
				users = append(users, sub.Credential.User)
			}
		}
		return nil
	})
	return users, err
}

// RemoveUser deletes all subscriptions and phones of user.
func (s *Service) RemoveUser(ctx context.Context, user string) error {
	_, err := s.registry.removePhonesOf(ctx, user, "")
	return wrapRemoval(err, s.registry.removeOfOwner(ctx, userID(user), ""))
}

// RemoveFromKey removes the subscriptions that user has for key, or all subscriptions of key if user
// is empty. It returns their number. It also ends the key's notifications for the phones of these
// users, until Join is called. Waiting notifications are not sent.
func (s *Service) RemoveFromKey(ctx context.Context, key, user string) (int, error) {
	count, err := s.registry.removeOfKey(ctx, key, prefixOf(user))
	return count, wrapRemoval(err, s.endMembership(ctx, key, user))
}

// Unsubscribe is like RemoveFromKey for one user, and applies to all keys if key is empty. On a node
// without Web Push and phones, it does nothing, and so works without the store.
func (s *Service) Unsubscribe(ctx context.Context, key, user string) error {
	if !s.tracksMembers() {
		return nil
	}
	if key == "" {
		return wrapRemoval(s.registry.removeOfOwner(ctx, userID(user), ""), s.endMembership(ctx, "", user))
	}
	_, err := s.RemoveFromKey(ctx, key, user)
	return err
}

func wrapRemoval(errs ...error) error {
	if err := cmp.Or(errs...); err != nil {
		return fmt.Errorf("end the notifications of browsers and phones: %w", err)
	}
	return nil
}

// withStoreTimeout returns a context for a few calls of the store.
func (s *Service) withStoreTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, 4*s.cfg.StoreTimeout)
}
