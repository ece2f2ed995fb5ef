// Package webpush is the provider for browsers: RFC 8030, 8291 and 8292. It checks endpoints, keeps
// the VAPID key, encrypts notifications, and classifies the answers of push services.
package webpush

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

const (
	// MaxRequests is how many requests to one push service each lane of a queue may have in
	// progress.
	MaxRequests = 128
	// MaxPayloadBytes is the size above which a payload would hardly fit into a notification, even
	// without its white space.
	MaxPayloadBytes = 16 * maxNotificationBytes

	// keySyncInterval is how often a node compares its VAPID key with that in the store.
	keySyncInterval = time.Minute
)

// Config configures a Protocol. All fields are required, except where a comment says otherwise.
type Config struct {
	Contact    string            // if empty, Web Push is off
	PrivateKey *ecdsa.PrivateKey // if nil, the key is kept in the store
	Services   []string          // the setting webpush.services
	RootCAs    *x509.CertPool    // if nil, those of the system are used
	Client     *http.Client      // replaces the network in tests; may be nil
	UserAgent  string
	Items      store.Items // each call must have a timeout
	Log        *slog.Logger
}

// Protocol holds the allowed push services and the VAPID key. It is safe for concurrent use.
type Protocol struct {
	cfg       Config
	key       keySource
	services  pushServices
	providers []*Provider
}

// New returns a Protocol. Call Run to start it.
func New(cfg Config) (*Protocol, error) {
	p := &Protocol{cfg: cfg, services: parseServices(cfg.Services)}
	p.key.items, p.key.isConfigured = cfg.Items, cfg.PrivateKey != nil
	if cfg.PrivateKey != nil {
		key, err := newVAPIDKey(cfg.PrivateKey)
		if err != nil {
			return nil, fmt.Errorf("webpush.private_key: %w", err)
		}
		p.key.current.Store(key)
	}
	for _, service := range p.services {
		client := cmp.Or(cfg.Client, newClient(service, cfg.RootCAs))
		p.providers = append(p.providers, &Provider{service.name, service.isWildcard(), p, client})
	}
	return p, nil
}

// IsOn reports whether the node offers Web Push.
func (p *Protocol) IsOn() bool { return p.cfg.Contact != "" }

// Providers returns the provider of each allowed push service, even while Web Push is off.
func (p *Protocol) Providers() []*Provider { return p.providers }

// ServiceOf returns the name of the push service of an endpoint, or an error if it is not allowed.
func (p *Protocol) ServiceOf(endpoint string) (string, error) {
	to, err := p.services.parseEndpoint(endpoint)
	return to.service, err
}

// PublicKey returns the public VAPID key in base64url. It fails if the store does.
func (p *Protocol) PublicKey(ctx context.Context) (string, error) {
	key, err := p.key.get(ctx)
	if err != nil {
		return "", err
	}
	return key.public, nil
}

// Run keeps the VAPID key equal to that of the other nodes, until ctx ends.
func (p *Protocol) Run(ctx context.Context) {
	for p.IsOn() && ctx.Err() == nil {
		if err := p.key.sync(ctx); err != nil && ctx.Err() == nil {
			p.cfg.Log.Warn("the VAPID key cannot be read from the store", "err", err)
		}
		sleep.For(ctx, keySyncInterval)
	}
	for _, service := range p.providers {
		service.client.CloseIdleConnections()
	}
}
