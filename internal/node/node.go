// Package node builds a node from all parts and runs it. It is the only package that knows all others, and it mainly calls their
// constructors: docs/design.md shows the path of a message through them.
//
//	config ─> store ─> channel.Hub [─> cluster.Cluster] ─> gateway.Gateway ─> web handlers, an http.Server for each address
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
	log     *slog.Logger // set by Open, never changed, as all below but for cfg and settings
	level   *slog.LevelVar
	started time.Time

	faults   faults
	store    store
	hub      *channel.Hub
	cluster  *cluster.Cluster  // nil: the node is alone
	links    *link.Links       // likewise
	rpc      *legacyrpc.Server // nil: legacy_rpc = off
	keys     keys              // hub, or cluster
	registry registry.Kind     // "": the node is alone
	messages messages          // nil: the registry has no place for them
	gateway  *gateway.Gateway
	records  *connectionRecords
	recorded *records.Store // nil: records_keep = 0
	redis    *redis.Server
	commands *commands.Protocol // has redis served

	centrifuge *centrifuge.Protocol
	tokens     *auth.Tokens // nil: auth = none
	jwt        *auth.JWT
	jwtFiles   jwtFiles
	quota      *quota.Limiter // limits what clients write to the store
	metrics    *prometheus.Registry
	sockets    []socket
	http       []httpServer
	addrs      Addrs

	certificates []*certificate // set by Open, never changed

	trust       trust.Rule       // which callers need an API key
	journal     auditlog.Journal // what administrators of this node did
	pageRefused sync.Once        // a web page was, and the log says so

	cfg         atomic.Pointer[config.Config] // swapped by Reload
	settings    atomic.Pointer[web.Settings]  // made of cfg, as rights
	rights      atomic.Pointer[auth.Rules]    //
	notReloaded atomic.Pointer[error]         // why a newer configuration is not in use; nil: there is none
	loaded      atomic.Int64                  // when a reload last succeeded, in ms since 1970; 0: never
	drain       *drain                        // set by Open, never changed, as joining
	joining     *joining                      //
	tasks       []task                        //
	ready       chan struct{}                 // closed by Run
	reloaded    chan struct{}                 // of one: cfg was swapped
}

// keys is how backends reach keys: those of this node, or of all.
type keys interface {
	redis.Keys
	web.Keys
}

// Addrs is where a node listens.
type Addrs struct{ Public, Admin, Ops []net.Addr }

// httpServer serves the plain HTTP of one address.
type httpServer struct {
	*http.Server
	listener *gateway.Listener
	tls      *certificate // nil: plain
}

// Open makes a node that listens already; Run serves. A configuration that Validate refuses
// is the caller's mistake.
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
	n.serveRecords()
	n.quota = n.openQuota()
	n.redis = redis.New(n.redisConfig())
	n.commands = commands.New(n.gateway, n.redis)
	n.redis.SetClients(n.commands)
	n.openRPC(cfg)
	n.openCentrifuge()
	n.register()
	return n.listen()
}

// openKeys opens the channels of this node, and joins them to those of others if there are any.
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

// abandon closes what a failed Open had opened.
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
		s.Close() // again, where the gateway had it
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

// deviceKeys is how connections reach keys.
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

// Ready returns what is closed when Run serves, and in a cluster the node owns keys, or has waited long enough for that.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Addrs returns where the node listens.
func (n *Node) Addrs() Addrs { return n.addrs }
