package instore

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
	"gopush/internal/store"
)

// Config configures a Registry.
type Config struct {
	Store   store.Leases
	Timeout time.Duration // the session timeout
	Node    cluster.Node  // this node, as other nodes should see it
	Host    string        // the name of this machine

	// Secret and OldSecret are the settings cluster.secret and cluster.old_secret. If Secret is
	// empty, the secret in the store is used. A configured secret is never written to the store.
	Secret, OldSecret string
	// OnSecrets, if not nil, is called with the secrets that links must accept, whenever they may
	// have changed. A secret from the store is passed to it before Run first reports the nodes.
	OnSecrets func(secret, old []byte)

	Log *slog.Logger
}

// Registry implements cluster.StoreRegistry.
type Registry struct {
	cfg          Config
	id           string
	health       *registry.Health
	requests     *registry.Requests
	registration registry.Registration
	secrets      secrets
	addressErr   atomic.Pointer[error] // the result of CheckAddresses; nil before the first read
}

var _ cluster.StoreRegistry = (*Registry)(nil)

// New returns the registry for a node. It does not use the store until Run is called.
func New(c Config) (*Registry, error) {
	if err := registry.CheckName(c.Node.Name); err != nil {
		return nil, err
	}
	health := registry.NewHealth(c.Log)
	return &Registry{
		cfg: c, id: registry.NewID(), health: health, requests: registry.NewRequests(health),
		secrets: secrets{onChange: c.OnSecrets, configured: c.Secret, configuredOld: c.OldSecret, current: c.Secret},
	}, nil
}

// Run watches the registry until ctx ends, and then ends the lease of this process. Run must be
// called only once.
func (r *Registry) Run(ctx context.Context, report func([]cluster.Node)) {
	s := &session{r: r, reporter: registry.Reporter{OnChange: report, GracePeriod: r.cfg.Timeout}}
	s.run(ctx)
	s.close()
}

// Join registers this node. If ctx ends first, the registration is cancelled.
func (r *Registry) Join(ctx context.Context) error {
	if err := r.requests.Register(ctx, &r.registration, encodeLease(r.cfg.Node, r.cfg.Host, r.id)); err != nil {
		return fmt.Errorf("register in the store: %w", err)
	}
	return nil
}

// Leave removes this process's registration. If ctx ends first, the removal continues in the
// background.
func (r *Registry) Leave(ctx context.Context) error {
	return r.requests.Leave(ctx, &r.registration)
}

// Healthy returns nil if the store answers. Otherwise the error says since when and why it does
// not.
func (r *Registry) Healthy() error { return r.health.Err() }

// Refresh implements cluster.StoreRegistry.
func (r *Registry) Refresh() { r.requests.Wake() }

// CheckAddresses implements cluster.StoreRegistry.
func (r *Registry) CheckAddresses() error {
	if err := r.addressErr.Load(); err != nil {
		return *err
	}
	return nil
}

// SetSecrets changes Config.Secret and Config.OldSecret. After a switch from the secret in the
// store to a configured secret, or back, the former secret is still accepted until the next call.
func (r *Registry) SetSecrets(secret, old string) {
	r.secrets.configure(secret, old)
	r.Refresh()
}
