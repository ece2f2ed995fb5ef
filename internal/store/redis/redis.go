package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/store"
	"gopush/internal/store/announce"
)

const (
	// retention is how long Redis keeps a key's last ID and counters after the last append to the
	// key or the last use of its consumer groups.
	retention         = 30 * 24 * time.Hour
	retentionAfterUse = retention + time.Hour // must match record.lua
	// timeout of a health check, after which Redis counts as unreachable
	probeTimeout  = 2 * time.Second
	probeInterval = 500 * time.Millisecond
)

// Config configures a Store.
type Config struct {
	// Addresses lists a single server, some servers of a Redis Cluster or, with SentinelMaster, the
	// Sentinels.
	Addresses      []string
	SentinelMaster string // name of the master in the Sentinels; empty without Sentinels
	Username       string // empty for Redis's default user
	Password       string // empty to send no password
	TLS            *tls.Config

	SentinelUsername string // empty for the default user of the Sentinels
	SentinelPassword string // default: Password, unless Username is set

	WaitReplicas int    // number of replicas that must have a message before it is acknowledged
	Prefix       string // prefix of all Redis keys, without braces; default: "gopush:"

	// RequireDurable makes Open refuse a Redis whose settings can lose acknowledged messages.
	RequireDurable bool
	// IsWaitUnset means that the operator has not chosen WaitReplicas. Open then refuses Sentinel,
	// and a Redis Cluster with replicas.
	IsWaitUnset bool

	// MaxStoredPerKey limits the messages of a key; 0 means no limit. Expired messages are dropped
	// first, then the oldest.
	MaxStoredPerKey int
	// MaxGroupsPerKey limits the groups of a key and the consumers of a group; 0 means no limit.
	MaxGroupsPerKey int

	// IdempotencyWindow is how long idempotency keys are remembered. The default is
	// store.DefaultIdempotencyWindow.
	IdempotencyWindow time.Duration

	// MaxPause is how long Redis may be silent before calls fail at once. Until then, they wait for
	// it within their deadlines. Values below probeTimeout have no effect.
	MaxPause time.Duration

	// Dir is the directory in which a node without peers keeps its last checkpoint while it is
	// stopped. If Dir is empty, every restart of Redis in that time counts as a loss.
	Dir string

	Now func() time.Time // default: time.Now
	Log *slog.Logger     // default: no logging

	// patience is how long a server may be silent before its connections are closed. 0 means the
	// default of the client library.
	patience time.Duration
}

// Store implements store.Store and all its optional interfaces. Its parts provide the methods; the
// package comment shows how they work together.
type Store struct {
	*messageStore
	*groupStore
	*itemStore
	*tokenStore
	*epochStore
	*leaseStore
	*dataTracker
	*monitor

	pool      *pool
	announcer *announce.Announcer
	stop      context.CancelFunc // stops the monitor and the announcer

	digestsUntil int64 // see digests.go; set by Open
}

var (
	_ store.Shared      = (*Store)(nil)
	_ store.LossChecker = (*Store)(nil)
)

// database is what each part that keeps data needs in order to reach it.
type database struct {
	redis    *caller
	keyspace keyspace
	now      clock
}

// A clock returns the current time.
type clock func() time.Time

// millis returns the current time in Unix milliseconds, as the scripts expect it.
func (c clock) millis() string { return formatInt(c().UnixMilli()) }

// Open connects to Redis. If Redis refuses writes at the moment, the store can still be read, and
// CheckWrites returns the reason. The caller may retry Open unless the error is
// store.ErrIncompatible.
func Open(cfg Config) (*Store, error) {
	s, err := dial(&cfg)
	if err != nil {
		return nil, err
	}
	s.guard.readFormerMasters(context.Background())
	err = s.monitor.checkServer(context.Background())
	if err == nil {
		s.guard.start(context.Background(), cfg.Dir)
		s.digestsUntil, err = s.messageStore.readDigestsUntil(context.Background())
	}
	if err != nil {
		s.pool.Close()
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.pool.startGoroutine(func() { s.monitor.watchHealth(ctx) })
	s.pool.startGoroutine(func() { s.announcer.Run(ctx) })
	if cfg.RequireDurable {
		s.pool.startGoroutine(func() { s.monitor.watchSettings(ctx) })
	}
	return s, nil
}

// dial applies the defaults to cfg, and returns a Store that is connected but has checked nothing.
func dial(cfg *Config) (*Store, error) {
	cfg.Prefix = cmp.Or(cfg.Prefix, "gopush:")
	if strings.ContainsAny(cfg.Prefix, "{}") {
		return nil, incompatibleError{fmt.Errorf("prefix %q: braces would put all keys of a Redis Cluster on one server; leave them out", cfg.Prefix)}
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	p, err := connect(cfg)
	if err != nil {
		return nil, err
	}
	return newStore(cfg, p), nil
}

// newStore connects the parts of a Store to each other.
func newStore(cfg *Config, p *pool) *Store {
	t := &topology{pool: p, address: strings.Join(cfg.Addresses, ", "), log: cfg.Log}
	db := database{newCaller(cfg, p, t), keyspace{cfg.Prefix}, cfg.Now}
	data := &dataTracker{keyspace: db.keyspace, now: cfg.Now, log: cfg.Log}
	messages, epochs := &messageStore{database: db, data: data}, &epochStore{db, data}
	s := &Store{
		messageStore: messages,
		groupStore:   &groupStore{database: db, data: data, maxStored: messages.maxStored.Load},
		itemStore:    &itemStore{db},
		tokenStore:   &tokenStore{db},
		epochStore:   epochs,
		leaseStore:   &leaseStore{database: db},
		dataTracker:  data,
		pool:         p,
		monitor: &monitor{
			cfg:      cfg,
			keyspace: db.keyspace,
			pool:     p,
			topology: t,
			redis:    db.redis,
			data:     data,
			epochs:   epochs,
		},
		announcer: announce.New(announce.Config{
			Board:   board{db},
			Server:  "Redis",
			Setting: "redis.prefix",
			Log:     cfg.Log,
		}),
	}
	s.guard = newGuard(db, data, s.monitor.readFormat, cfg.Log)
	s.SetMaxStoredPerKey(cfg.MaxStoredPerKey)
	s.SetMaxGroupsPerKey(cfg.MaxGroupsPerKey)
	s.SetIdempotencyWindow(cmp.Or(cfg.IdempotencyWindow, store.DefaultIdempotencyWindow))
	return s
}

// Traits implements store.Store.
func (*Store) Traits() store.Traits {
	return store.Traits{Durable: true, Label: "Redis"}
}

// RegisterMetrics registers the metrics for evictions, and for nodes outside this node's cluster
// that use the same prefix.
func (s *Store) RegisterMetrics(reg prometheus.Registerer) {
	reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_redis_evicted_keys",
			Help: "Keys that the Redis masters have evicted since they started. If this number grows, stored messages are being lost.",
		}, func() float64 { return float64(s.monitor.topology.loadMasters().evictedKeys()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_redis_may_evict",
			Help: "1 if a Redis master is configured to evict keys when its memory is full, otherwise 0. To prevent evictions, set maxmemory-policy to noeviction.",
		}, func() float64 {
			if s.MayEvict() {
				return 1
			}
			return 0
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "gopush_redis_foreign_nodes",
			Help: "Nodes that use the same redis.prefix but are not in this node's cluster. If this is not 0, set the same cluster.registry on all nodes, or give the other nodes a different redis.prefix.",
		}, func() float64 { return float64(s.ForeignNodes()) }))
}

// Close implements store.Store. The data stays in Redis.
func (s *Store) Close() error {
	s.stop()
	if s.cfg.Dir != "" && !s.pool.closed.Load() && s.ForeignNodes() == 0 {
		s.guard.saveLastStop(s.cfg.Dir)
	}
	s.announcer.Leave()
	s.pool.Close()
	return nil
}
