// Package node assembles a node from its components and runs it. It is the only package that knows
// all the others, and it mostly calls their constructors. The page docs/design.md shows the path of
// a message through them.
//
//	config ─> store ─> channel.Hub [─> cluster.Cluster] ─> gateway.Gateway ─> web handlers
//
// Each listening address has its own http.Server.
package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/admin"
	"gopush/internal/auditlog"
	"gopush/internal/auth"
	"gopush/internal/channel"
	"gopush/internal/cluster"
	"gopush/internal/cluster/legacyrpc"
	"gopush/internal/cluster/link"
	"gopush/internal/cluster/registry"
	"gopush/internal/config"
	"gopush/internal/gateway"
	"gopush/internal/protocol/centrifuge"
	commands "gopush/internal/protocol/redis"
	"gopush/internal/quota"
	"gopush/internal/records"
	"gopush/internal/redis"
	"gopush/internal/trust"
	"gopush/internal/web"
)

// Node is one gopush process.
type Node struct {
	// Open sets log and the following fields. Only the atomic fields are replaced later.
	log     *slog.Logger
	level   *slog.LevelVar
	started time.Time

	faults   faults
	store    store
	hub      *channel.Hub
	cluster  *cluster.Cluster  // nil without a cluster
	links    *link.Links       // nil without a cluster
	rpc      *legacyrpc.Server // nil if legacy_rpc = off
	keys     keys              // cluster if there is one, otherwise hub
	registry registry.Kind     // empty without a cluster
	messages messages          // nil unless the registry is ZooKeeper
	gateway  *gateway.Gateway
	admin    *admin.Admin
	recorded *records.Store // nil if records_keep = 0
	redis    *redis.Server
	commands *commands.Protocol // connects redis to the gateway

	centrifuge *centrifuge.Protocol
	tokens     *auth.Tokens // nil if auth = none
	jwt        *auth.JWT
	jwtFiles   jwtFiles
	quota      *quota.Limiter // limits what clients write to the store
	metrics    *prometheus.Registry
	sockets    []socket
	http       []httpServer
	addrs      Addrs

	certificates []*certificate // set by Open, never changed

	trust       trust.Rule       // which callers need an API key
	journal     auditlog.Journal // this node's audit log
	pageRefused sync.Once        // logs only the first refused origin

	cfg         atomic.Pointer[config.Config] // swapped by Reload
	settings    atomic.Pointer[web.Settings]  // derived from cfg
	rights      atomic.Pointer[auth.Rules]    // derived from cfg
	notReloaded atomic.Pointer[error]         // why the last reload failed; nil if it did not
	loaded      atomic.Int64                  // Unix ms of the last successful reload, or 0
	drain       *drain                        // set by Open, never changed
	joining     *joining                      // set by Open, never changed
	tasks       []task                        // set by Open, never changed
	ready       chan struct{}                 // closed by Run
	reloaded    chan struct{}                 // capacity 1; wakes endRevoked
}

// keys is the interface through which backends access keys. The hub implements it for one node, and
// the cluster for all nodes.
type keys interface {
	redis.Keys
	web.Keys
}

// Addrs lists the addresses on which a node listens.
type Addrs struct{ Public, Admin, Ops []net.Addr }

// httpServer serves the HTTP requests on one address that the event loops do not handle.
type httpServer struct {
	*http.Server
	listener *gateway.Listener
	tls      *certificate // nil without TLS
}

// Open creates a node and binds its addresses. Call Run to start serving. The caller must have
// checked cfg with Validate.
func Open(ctx context.Context, cfg config.Config, log *slog.Logger, level *slog.LevelVar) (*Node, error) {
	n := &Node{log: log, level: level, started: time.Now(), metrics: prometheus.NewRegistry(), reloaded: make(chan struct{}, 1), ready: make(chan struct{})}
	n.use(&cfg)
	n.drain, n.joining = &drain{n: n}, new(joining)
	err := n.open(ctx, &cfg)
	if err != nil {
		n.abandon()
		return nil, err
	}
	return n, nil
}

func (n *Node) open(ctx context.Context, cfg *config.Config) (err error) {
	if err = n.bind(ctx, cfg); err != nil {
		return err
	}
	if n.faults, err = openFaults(log(n.log, "faults")); err != nil {
		return err
	}
	if err = n.openKeys(ctx, cfg); err != nil {
		return err
	}
	if err = n.openJWT(ctx, cfg); err != nil {
		return err
	}
	n.openTokens(cfg)
	n.openRecords(cfg)
	if n.gateway, err = gateway.New(n.gatewayConfig(cfg)); err != nil {
		return fmt.Errorf("start event loops: %w", err)
	}
	n.quota = n.openQuota()
	n.redis = redis.New(n.redisConfig())
	n.commands = commands.New(n.gateway, n.redis)
	n.redis.SetClients(n.commands)
	n.openRPC(cfg)
	n.openCentrifuge()
	n.register()
	n.openAdmin()
	return n.listen()
}

// openKeys opens the store and the hub, and creates the cluster if one is configured.
func (n *Node) openKeys(ctx context.Context, cfg *config.Config) (err error) {
	o := &opening{cfg: cfg, faults: n.faults, log: n.log, process: n.process(cfg)}
	if cfg.ClusterRegistry != "" {
		o.owns = func(key string) bool { return n.cluster.Owns(key) }
	}
	if err = n.openHub(ctx, o); err != nil {
		return err
	}
	n.store, n.hub, n.keys = o.store, o.hub, o.hub
	if cfg.ClusterRegistry == "" {
		return nil
	}
	if n.cluster, err = n.newCluster(cfg); err != nil {
		return err
	}
	n.links, n.keys = n.cluster.Serve(n.hub), n.cluster
	return nil
}

func (n *Node) openTokens(cfg *config.Config) {
	switch {
	case cfg.Auth != "token":
	case n.cluster != nil:
		n.tokens = auth.NewSharedTokens(n.store, n.faults.now(), n.cluster.Revoked)
	case cfg.Store == "redis":
		n.tokens = auth.NewSharedTokens(n.store, n.faults.now(), nil)
	default:
		n.tokens = auth.NewTokens(n.store, n.faults.now())
	}
	if n.tokens != nil {
		n.tokens.AcceptJWTs(n.jwt)
		n.tokens.LogChecks(log(n.log, "tokens"))
	}
}

func log(log *slog.Logger, part string) *slog.Logger { return log.With("part", part) }

// abandon releases the resources of a failed Open.
func (n *Node) abandon() {
	if n.gateway != nil {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		n.gateway.Run(ctx)
	}
	if n.recorded != nil {
		n.recorded.Close()
	}
	if n.store != nil {
		n.store.Close()
	}
	n.faults.close()
	for _, s := range n.sockets {
		s.Close() // the gateway may have closed it already
	}
}

func hubConfig(cfg *config.Config, s store, now func() time.Time, log *slog.Logger) channel.Config {
	return channel.Config{
		Store: s, Instant: cfg.Store == "memory", Node: nodeName(cfg), Now: now, Log: log,
		MaxKeyBytes: int(cfg.MaxKeyBytes), MaxMessageBytes: int(cfg.MaxMessageBytes),
		MaxSubscribersPerKey: cfg.MaxSubscribersPerKey, MaxPatterns: cfg.MaxPatterns, StoreTimeout: time.Duration(cfg.StoreTimeout),
	}
}

func nodeName(cfg *config.Config) string {
	if cfg.Node != "" {
		return cfg.Node
	}
	name, err := os.Hostname()
	if err != nil {
		return "gopush"
	}
	return name
}

func (n *Node) gatewayConfig(cfg *config.Config) gateway.Config {
	gc := gateway.Config{
		Keys: n.deviceKeys(), Limits: limitsOf(cfg), Loops: cfg.Loops, Engine: engineOf(cfg.Engine),
		Origins: n.allowsOrigin, StoreTimeout: time.Duration(cfg.StoreTimeout), ReadTimeout: httpReadTimeout, IdleTimeout: httpIdleTimeout,
		Records: n.recorded, Log: log(n.log, "comet"),
	}
	if cfg.Store == "redis" {
		gc.Backlogs = n.hub
	} else {
		gc.Readers = 2 * runtime.GOMAXPROCS(0)
	}
	gc.AuthorizeToken, gc.Extend, gc.Revocations = n.jwt.Admit, n.jwt.Extend, n.jwt.Withdrawals
	if n.tokens != nil {
		gc.Authorize, gc.Extend, gc.Revocations = n.tokens.Admit, n.tokens.Extend, n.tokens.Revocations
	}
	return gc
}

// deviceKeys returns the interface through which client connections access keys.
func (n *Node) deviceKeys() gateway.Keys {
	if n.cluster != nil {
		return cluster.Gateway{Cluster: n.cluster}
	}
	return n.hub
}

func engineOf(name string) gateway.Engine {
	switch name {
	case "io_uring":
		return gateway.EngineRing
	case "epoll":
		return gateway.EngineEpoll
	case "net":
		return gateway.EngineNet
	}
	return gateway.EngineAuto
}

// Ready returns a channel that is closed when Run has started serving. In a cluster, that also
// requires that the node owns keys or has given up waiting for them.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Addrs returns where the node listens.
func (n *Node) Addrs() Addrs { return n.addrs }
