// Package webpush sends notifications to browsers through their push services (RFC 8030, 8291 and
// 8292). It is the notifier of package wake.
//
//	browser ── subscription ──> store
//	wake ── Notify ──> one queue for each push service, in the store
//	leader:  job that is due ──> still allowed? still unacknowledged? ──> encrypt ──> push service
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
	"time"

	"gopush/internal/access/authority"
	"gopush/internal/access/quota"
	"gopush/internal/base/sleep"
	"gopush/internal/feature/wake"
	"gopush/internal/message"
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
	queues   map[string]*queue // by name of the push service; empty while Web Push is off
	readers  chan struct{}     // semaphore that limits the concurrent reads of messages to maxReaders
	stats    stats
}

// maxReaders limits how many messages are in memory at once. They can be much larger than their
// notifications.
const maxReaders = 8

// New returns a Service. Call Run to start it.
func New(cfg Config) (*Service, error) {
	s := &Service{
		cfg: cfg, services: parseServices(cfg.Services),
		queues: map[string]*queue{}, readers: make(chan struct{}, maxReaders), stats: newStats(),
	}
	s.registry = registry{items: cfg.Store, quota: cfg.Quota, pageTimeout: 10 * cfg.StoreTimeout, log: s.logDamage}
	s.key.items, s.key.isConfigured = cfg.Store, cfg.PrivateKey != nil
	if cfg.PrivateKey != nil {
		key, err := newVAPIDKey(cfg.PrivateKey)
		if err != nil {
			return nil, fmt.Errorf("webpush.private_key: %w", err)
		}
		s.key.current.Store(key)
	}
	if s.IsOn() {
		for _, service := range s.services {
			s.queues[service.name] = newQueue(service, cmp.Or(cfg.Client, newClient(service, cfg.RootCAs)), cfg.Log)
		}
	}
	return s, nil
}

// IsOn reports whether the node offers Web Push.
func (s *Service) IsOn() bool { return s.cfg.Contact != "" }

// keySyncInterval is how often a node compares its VAPID key with that in the store.
const keySyncInterval = time.Minute

// Run sends notifications while this node is the leader. It returns when ctx ends, or at once if
// Web Push is off.
func (s *Service) Run(ctx context.Context) {
	var queues sync.WaitGroup
	for _, q := range s.queues {
		queues.Go(func() { s.runQueue(ctx, q) })
	}
	for s.IsOn() && ctx.Err() == nil {
		syncCtx, cancel := s.withStoreTimeout(ctx)
		if err := s.key.sync(syncCtx); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("the VAPID key cannot be read from the store", "err", err)
		}
		cancel()
		sleep.For(ctx, keySyncInterval)
	}
	queues.Wait()
}

// Users implements wake.Notifier.
func (s *Service) Users(ctx context.Context, key string) (users []string, err error) {
	err = s.registry.eachPage(ctx, key, "", func(_ context.Context, page []*subscription) error {
		for _, sub := range page {
			if !sub.isDamaged {
				users = append(users, sub.Credential.User)
			}
		}
		return nil
	})
	return users, err
}

// RemoveUser deletes all subscriptions of user.
func (s *Service) RemoveUser(ctx context.Context, user string) error {
	if err := s.registry.removeOfOwner(ctx, ownerID(message.Holder{User: user}), ""); err != nil {
		return fmt.Errorf("remove Web Push subscriptions: %w", err)
	}
	return nil
}

// RemoveFromKey removes the subscriptions that user has for key, or all subscriptions of key if user
// is empty. It returns their number. Their waiting notifications are not sent.
func (s *Service) RemoveFromKey(ctx context.Context, key, user string) (int, error) {
	prefix := ""
	if user != "" {
		prefix = ownerID(message.Holder{User: user})
	}
	count, err := s.registry.removeOfKey(ctx, key, prefix)
	if err != nil {
		return count, fmt.Errorf("remove Web Push subscriptions: %w", err)
	}
	return count, nil
}

// Unsubscribe removes the subscriptions that user has for key, or for all keys if key is empty.
// While Web Push is off, it does nothing, and so works without the store.
func (s *Service) Unsubscribe(ctx context.Context, key, user string) error {
	if !s.IsOn() {
		return nil
	}
	if key == "" {
		return s.RemoveUser(ctx, user)
	}
	_, err := s.RemoveFromKey(ctx, key, user)
	return err
}

// withStoreTimeout returns a context for a few calls of the store.
func (s *Service) withStoreTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, 4*s.cfg.StoreTimeout)
}
