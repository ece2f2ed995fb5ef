// Package zookeeper implements the node registry in ZooKeeper. It uses the layout of
// gopush-cluster, so that web processes of gopush-cluster find and use gopush nodes, and gopush
// sees comet processes as nodes:
//
//	[PREFIX]/gopush-cluster-comet/NODE/0000000007
//	    a process: {"rpc":[…],"tcp":[…],"ws":[…],"weight":n,"id":"…"}
//	[PREFIX]/gopush-cluster-message/0000000003
//	    a process that serves MessageRPC: {"rpc":[…],"weight":n,"id":"…"}
//
// In gopush-cluster, comet processes hold the subscribers, web processes take the pushes, and
// message processes store the messages, as a service that is called MessageRPC.
//
// The znode of a process is ephemeral and sequential, and its parents are persistent. If a node has
// several processes, the one with the lowest number serves, as in gopush-cluster. A gopush process
// recognizes its own znode by the id. Comet processes write no id, and web processes ignore it.
//
// One goroutine reads the changes, corrects the registration of this process, and reports the
// nodes. Watches, sessions and callers only wake that goroutine. It also reads everything
// periodically, so that a lost watch is harmless.
package zookeeper

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"sync/atomic"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// Config configures a Registry.
type Config struct {
	Servers []string // HOST:PORT, at least one
	Prefix  string   // path prefix; empty, or with a leading and no trailing slash
	// Timeout is the session timeout to request. The servers may grant a different one.
	Timeout time.Duration
	Reread  time.Duration // interval for reading everything again; 0 means 10 s
	Access  registry.Access
	Node    cluster.Node // this node, as other nodes should see it
	Log     *slog.Logger
}

// Registry implements cluster.Registry with ZooKeeper.
type Registry struct {
	cfg      Config
	id       string
	root     string // parent path of all nodes
	health   *registry.Health
	timeout  *registry.Timeout
	requests *registry.Requests

	node    *registration // this process as a node; see Join
	message *registration // this process as a server of MessageRPC; see RegisterMessage

	processes atomic.Pointer[[]string] // result of MessageProcesses; nil until first read
}

// New returns the registry for a node. It connects when Run is called.
func New(c Config) (*Registry, error) {
	if err := registry.CheckName(c.Node.Name); err != nil {
		return nil, err
	}
	if c.Reread == 0 {
		c.Reread = 10 * time.Second
	}
	r := &Registry{cfg: c, id: registry.NewID(), root: c.Prefix + "/gopush-cluster-comet", health: registry.NewHealth(c.Log), timeout: registry.NewTimeout(c.Timeout, c.Log)}
	r.requests = registry.NewRequests(r.health)
	r.node = &registration{dir: path.Join(r.root, c.Node.Name)}
	r.message = &registration{dir: c.Prefix + "/gopush-cluster-message"}
	return r, nil
}

// Run watches the registry until ctx ends. It then closes the session, which removes this process's
// registrations.
func (r *Registry) Run(ctx context.Context, report func([]cluster.Node)) {
	reporter := &registry.Reporter{OnChange: report}
	// If the servers refuse a session permanently, session.run returns, and a new client takes over.
	for ctx.Err() == nil {
		s := r.connect()
		stop := context.AfterFunc(ctx, s.abortRequests)
		s.run(ctx, reporter)
		stop()
		s.close()
	}
}

// Join registers this node. If ctx ends first, the registration is cancelled.
func (r *Registry) Join(ctx context.Context) error {
	return r.register(ctx, r.node, registry.Encode(r.cfg.Node, r.id))
}

// RegisterMessage registers this process as a server of MessageRPC, gopush-cluster's service for
// storing messages, at the given addresses (HOST:PORT). It waits until the process is registered.
// From then until Leave is called, the registration exists except while this process stands by for
// another process with the same node name. If ctx ends first, the registration is cancelled.
func (r *Registry) RegisterMessage(ctx context.Context, rpc []string, weight int) error {
	return r.register(ctx, r.message, registry.EncodeMessage(rpc, weight, r.id))
}

// Leave removes this process's registrations. If ctx ends first, the removal continues in the
// background.
func (r *Registry) Leave(ctx context.Context) error {
	return r.requests.Leave(ctx, &r.message.Registration, &r.node.Registration)
}

// Healthy returns nil if there is a session. Otherwise the error says since when and why there is
// none.
func (r *Registry) Healthy() error { return r.health.Err() }

func (r *Registry) register(ctx context.Context, c *registration, data []byte) error {
	if err := r.requests.Register(ctx, &c.Registration, data); err != nil {
		return fmt.Errorf("register at %s: %w", c.dir, err)
	}
	return nil
}

// nextReread returns the delay until the next full read, with jitter so that nodes do not all read
// at once.
func (r *Registry) nextReread() time.Duration {
	return r.cfg.Reread + rand.N(r.cfg.Reread/4)
}
