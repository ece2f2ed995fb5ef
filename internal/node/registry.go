package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"gopush/internal/cluster"
	"gopush/internal/cluster/etcd"
	"gopush/internal/cluster/registry"
	"gopush/internal/cluster/static"
	"gopush/internal/cluster/zookeeper"
	"gopush/internal/config"
)

// newRegistry returns the registry that cfg names, for this node.
func (n *Node) newRegistry(cfg *config.Config, self cluster.Node) (cluster.Registry, error) {
	setting, err := registry.Parse(cfg.ClusterRegistry)
	if err != nil {
		return nil, err
	}
	n.registry = setting.Kind
	access, err := registryAccess(cfg)
	if err != nil {
		return nil, err
	}
	timeout, log := time.Duration(cfg.ClusterSessionTimeout), log(n.log, "registry")
	switch setting.Kind {
	case registry.Static:
		return static.New(self, setting.Nodes)
	case registry.ZooKeeper:
		zk, err := zookeeper.New(zookeeper.Config{Servers: setting.Servers, Prefix: setting.Prefix, Timeout: timeout, Access: access, Node: self, Log: log})
		if err != nil {
			return nil, err
		}
		n.messages = zk
		return zk, nil
	case registry.Etcd:
		return etcd.New(etcd.Config{Servers: setting.Servers, Prefix: setting.Prefix, Timeout: timeout, Access: access, Node: self, Log: log})
	}
	return nil, fmt.Errorf("no registry %q is known", setting.Kind)
}

// registryAccess returns the credentials and TLS settings for the registry's servers.
func registryAccess(cfg *config.Config) (registry.Access, error) {
	a := registry.Access{Username: cfg.RegistryUsername, Password: string(cfg.RegistryPassword)}
	if !cfg.RegistryTLS {
		return a, nil
	}
	var err error
	if a.TLS, err = (clientFiles{cfg.RegistryTLSCA, cfg.RegistryTLSCert, cfg.RegistryTLSKey}).config(); err != nil {
		return a, fmt.Errorf("cluster.registry_tls_ca: %w", err)
	}
	return a, nil
}

// messages is implemented by a registry in which processes of gopush-cluster look up the servers
// for MessageRPC.
type messages interface {
	RegisterMessage(ctx context.Context, rpc []string, weight int) error
}

// errNotJoined is the readiness error of a node that owns no keys.
var errNotJoined = errors.New("this node owns no keys: it has not joined the cluster, or another process serves under its name")

func (n *Node) joined() error {
	if why := n.cluster.Outside(); why != nil {
		return fmt.Errorf("the cluster does not admit this node, which owns no keys: %w", why)
	}
	if !n.cluster.Joined() {
		return errNotJoined
	}
	return nil
}

// joining manages the goroutine that joins the cluster.
type joining struct {
	mu     sync.Mutex
	cancel context.CancelFunc // nil if there is no goroutine; mu guards cancel and ended
	ended  chan struct{}
}

// begin runs join in a new goroutine. Calling end cancels its context.
func (j *joining) begin(join func(ctx context.Context)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	j.cancel, j.ended = cancel, ended
	go func() {
		defer close(ended)
		join(ctx)
	}()
}

// end stops the goroutine, if there is one, and waits for it.
func (j *joining) end() {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.cancel != nil {
		j.cancel()
		<-j.ended
		j.cancel = nil
	}
}

// hasOthers reports whether another node can take the subscribers of this one.
func (n *Node) hasOthers() bool {
	return n.cluster != nil && slices.ContainsFunc(n.cluster.Nodes(), func(o cluster.Node) bool { return !o.Self })
}

// join keeps the node in the cluster until ctx ends. The node owns keys whenever the registry is
// reachable and the other nodes admit it.
func (n *Node) join(ctx context.Context) {
	for ctx.Err() == nil {
		if err := n.cluster.Join(ctx); err != nil {
			n.notJoined(ctx, "this node owns no keys", err)
			return
		}
		n.hasJoined(ctx)
		if n.cluster.Stay(ctx) == nil {
			return
		}
	}
}

func (n *Node) hasJoined(ctx context.Context) {
	cfg := n.cfg.Load()
	n.log.Info("joined the cluster", "node", nodeName(cfg))
	if n.messages == nil || n.rpc == nil {
		return
	}
	if err := n.messages.RegisterMessage(ctx, n.self(cfg).Admin, cfg.ClusterWeight); err != nil {
		n.notJoined(ctx, "not registered for processes of gopush-cluster to read stored messages", err)
	}
}

// readyWithin is how long a starting node waits to own keys. A longer wait means that the registry
// is unreachable, or that another process uses the node's name.
const readyWithin = 5 * time.Second

// awaitOwning waits up to readyWithin until the node owns keys. Until then pushes fail, because the
// owners of keys are unknown.
func (n *Node) awaitOwning(ctx context.Context) {
	select {
	case <-n.cluster.Owning():
	case <-time.After(readyWithin):
		n.log.Warn("this node is not ready yet", "err", cmp.Or(n.cluster.Healthy(), n.joined()))
	case <-ctx.Done():
	}
}

// notJoined logs an error, unless the node is stopping.
func (n *Node) notJoined(ctx context.Context, what string, err error) {
	if ctx.Err() == nil {
		n.log.Error(what, "err", err)
	}
}

// leave removes the node from the registry. Other nodes take over its keys, and it relays their
// messages to its remaining subscribers.
func (n *Node) leave(ctx context.Context, timeout time.Duration) {
	if n.cluster == nil {
		return
	}
	n.joining.end()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := n.cluster.Leave(ctx); err != nil {
		n.log.Warn("not taken out of the registry: others see that this node has gone when its session ends", "err", err)
	}
}

// registryNames holds the display names of the registries that are external servers.
var registryNames = map[registry.Kind]string{registry.ZooKeeper: "ZooKeeper", registry.Etcd: "etcd"}
