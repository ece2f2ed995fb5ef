// Package etcd implements the node registry in etcd. Each process has one etcd key, with a lease
// that expires if the process does not renew it within the session timeout:
//
//	PREFIX/nodes/NODE/ID      {"rpc":[…],"tcp":[…],"ws":[…],"weight":n,"id":"ID"}
//
// PREFIX is /gopush by default. If several processes have the same node name, the one whose key was
// created first serves.
//
// One goroutine reads all keys, corrects the registration of this process, and reports the nodes.
// The watch, the lease and callers only wake that goroutine. It also reads all keys three times per
// session timeout. This detects an unreachable etcd, and makes late, lost or compacted watches
// harmless.
package etcd

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// Config configures a Registry.
type Config struct {
	Servers []string // HOST:PORT, at least one
	Prefix  string   // prefix of the etcd keys; empty, or with a leading and no trailing slash
	// Timeout is the session timeout to request, in whole seconds. etcd may grant a different one.
	Timeout time.Duration
	Access  registry.Access
	Node    cluster.Node // this node, as other nodes should see it
	Log     *slog.Logger
}

// Registry implements cluster.Registry with etcd.
type Registry struct {
	cfg          Config
	id           string
	root         string // prefix of the etcd keys of all nodes, with a trailing slash
	key          string // the etcd key that registers this process
	client       *clientv3.Client
	token        *token
	health       *registry.Health
	timeout      *registry.Timeout
	requests     *registry.Requests
	registration registry.Registration
}

// New returns the registry for a node. It connects when Run is called.
func New(c Config) (*Registry, error) {
	if err := registry.CheckName(c.Node.Name); err != nil {
		return nil, err
	}
	if c.Prefix == "" {
		c.Prefix = "/gopush"
	}
	r := &Registry{cfg: c, id: registry.NewID(), root: c.Prefix + "/nodes/", health: registry.NewHealth(c.Log), timeout: registry.NewTimeout(c.Timeout, c.Log), token: new(token)}
	r.requests = registry.NewRequests(r.health)
	r.key = r.root + c.Node.Name + "/" + r.id
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            c.Servers,
		TLS:                  c.Access.TLS,
		DialTimeout:          c.Timeout,
		DialKeepAliveTime:    c.Timeout,
		DialKeepAliveTimeout: c.Timeout / 2,
		PermitWithoutStream:  true,
		Logger:               zap.NewNop(),
		DialOptions:          []grpc.DialOption{grpc.WithConnectParams(connectParams(c.Timeout)), grpc.WithPerRPCCredentials(r.token)},
	})
	if err != nil {
		return nil, fmt.Errorf("etcd at %s: %w", strings.Join(c.Servers, ", "), err)
	}
	r.client = client
	return r, nil
}

// connectParams limits the delay between connection attempts to one second. By default, gRPC backs
// off to two minutes.
func connectParams(timeout time.Duration) grpc.ConnectParams {
	return grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
		MinConnectTimeout: timeout / 2,
	}
}

// Run watches the registry until ctx ends. It then revokes the lease, which removes this process's
// registration. Run must be called only once.
func (r *Registry) Run(ctx context.Context, report func([]cluster.Node)) {
	s := &session{r: r, reporter: &registry.Reporter{OnChange: report}}
	s.run(ctx)
	s.close()
	_ = r.client.Close() // The client is not used again, so an error has no consequence.
}

// Join registers this node. If ctx ends first, the registration is cancelled.
func (r *Registry) Join(ctx context.Context) error {
	if err := r.requests.Register(ctx, &r.registration, registry.Encode(r.cfg.Node, r.id)); err != nil {
		return fmt.Errorf("register as %s: %w", r.key, err)
	}
	return nil
}

// Leave removes this process's registration. If ctx ends first, the removal continues in the
// background.
func (r *Registry) Leave(ctx context.Context) error {
	return r.requests.Leave(ctx, &r.registration)
}

// Healthy returns nil if etcd answers. Otherwise the error says since when and why it does not.
func (r *Registry) Healthy() error { return r.health.Err() }
