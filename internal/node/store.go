package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"gopush/internal/cluster/link"
	"gopush/internal/cluster/registry"
	"gopush/internal/config"
	"gopush/internal/store"
	"gopush/internal/store/memory"
	"gopush/internal/store/pebble"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/store/redis"
	"gopush/internal/web"
)

// storeDriver describes how to open the configured store.
type storeDriver struct {
	open func() (store.Backend, error)

	// openSource and openTarget open the store for gopush copy-store. They are nil if the store
	// keeps no data after its node has stopped.
	openSource func() (store.Source, error)
	openTarget func() (store.Target, error)
	// description names the store and its place.
	description string
	// howToEmpty tells the operator how to get an empty target.
	howToEmpty string

	// server describes the store if it is another process, for which a starting node waits.
	// Otherwise it is nil. It must be set if the store implements store.Server.
	server *storeServer

	// noBackup tells the operator what to do instead, if the store cannot write backups.
	noBackup web.NoBackupError

	// lossCauses tells the operator how the store may have lost data, if it implements store.Dated.
	lossCauses string
}

// storeServer describes a store's server for log messages, health checks and other nodes.
type storeServer struct {
	name      string // such as "redis"
	addresses []string
	// the setting that separates the data of clusters
	namespace string
	// adds advice to an error from opening the store
	addHint func(ctx context.Context, err error) error
	// the metric that counts the nodes that use the store but are not in this node's cluster
	foreignNodesMetric string
	// sets the fields with which nodes compare the settings of their stores
	describe func(*link.Hello)
}

// newStoreDriver is the only function that looks at the name of the store. To add a store, add a
// case here and its name to config.Config.Store. The rest of the node uses the store's
// traits, and the optional interfaces in storage.go.
func newStoreDriver(cfg *config.Config, f faults, log *slog.Logger) storeDriver {
	switch cfg.Store {
	case "memory":
		return storeDriver{
			open:        func() (store.Backend, error) { return openMemory(cfg, f.now()), nil },
			description: "the memory of a node",
			noBackup:    "this node keeps messages in memory only (store = memory), so there is nothing to back up; to keep them on disk, set store = pebble",
		}
	case "redis":
		return storeDriver{
			open:        func() (store.Backend, error) { return openRedis(cfg, f.now(), log) },
			openSource:  func() (store.Source, error) { return withRedisConfig(cfg, f.now(), log, redis.OpenSource) },
			openTarget:  func() (store.Target, error) { return withRedisConfig(cfg, f.now(), log, redis.OpenTarget) },
			description: fmt.Sprintf("Redis at %s, prefix %s", strings.Join(cfg.RedisAddress, ", "), cfg.RedisPrefix),
			howToEmpty:  "set another redis.prefix, or delete the Redis keys that begin with " + cfg.RedisPrefix,
			server: &storeServer{
				name: "redis", addresses: cfg.RedisAddress, namespace: "redis.prefix",
				addHint:            func(ctx context.Context, err error) error { return addRedisHint(ctx, err, cfg.RedisAddress) },
				foreignNodesMetric: "gopush_redis_foreign_nodes",
				describe:           func(h *link.Hello) { h.Prefix = cfg.RedisPrefix },
			},
			noBackup:   "this node keeps messages in Redis (store = redis); back up Redis instead, for example with: redis-cli --rdb FILE",
			lossCauses: "an emptied Redis, for example after FLUSHALL or a restart without persistence",
		}
	case "postgres":
		return storeDriver{
			open: func() (store.Backend, error) { return openPostgres(cfg, f.now(), log) },
			openSource: func() (store.Source, error) {
				return postgres.OpenSource(postgres.Config{DB: cfg.Postgres(), Log: log})
			},
			openTarget: func() (store.Target, error) {
				return postgres.OpenTarget(postgres.Config{DB: cfg.Postgres(), Log: log})
			},
			description: fmt.Sprintf("PostgreSQL at %s, schema %s", strings.Join(pg.Addresses(string(cfg.PostgresURL)), ", "), cfg.PostgresSchema),
			howToEmpty:  "set another postgres.schema, or drop the schema " + cfg.PostgresSchema + " if you need neither its data nor its outbox",
			server: &storeServer{
				name: "postgres", addresses: pg.Addresses(string(cfg.PostgresURL)), namespace: "postgres.schema",
				addHint:            func(_ context.Context, err error) error { return pg.AddHint(err) },
				foreignNodesMetric: "gopush_postgres_foreign_nodes",
				describe:           func(h *link.Hello) { h.Postgres = true },
			},
			noBackup:   web.NoBackupError("this node keeps messages in PostgreSQL (store = postgres); back up the database instead, for example with: pg_dump --schema " + cfg.PostgresSchema + " DATABASE"),
			lossCauses: "a failover or restore of PostgreSQL, a dropped schema, or a call of declare_loss",
		}
	}
	return storeDriver{
		open:        func() (store.Backend, error) { return openPebble(cfg, f, log) },
		openSource:  func() (store.Source, error) { return pebble.OpenSource(pebble.Config{Dir: cfg.Data, Log: log}) },
		openTarget:  func() (store.Target, error) { return pebble.OpenTarget(pebble.Config{Dir: cfg.Data, Log: log}) },
		description: "the embedded store in " + cfg.Data,
		howToEmpty:  "name a new folder with the setting data, or move " + cfg.Data + " away",
	}
}

// The stores implement these optional interfaces.
var (
	_ backupWriter = (*pebble.Store)(nil)
	_ diskUser     = (*pebble.Store)(nil)
	_ metricsOwner = (*pebble.Store)(nil)
	_ store.Server = (*redis.Store)(nil)
	_ evicter      = (*redis.Store)(nil)
	_ metricsOwner = (*redis.Store)(nil)
	_ poolOwner    = (*postgres.Store)(nil)
)

func openMemory(cfg *config.Config, now func() time.Time) store.Backend {
	return memory.New(memory.Config{
		MaxStoredPerKey: cfg.MaxStoredPerKey, MaxGroupsPerKey: cfg.MaxDevicesPerKey, IdempotencyWindow: time.Duration(cfg.IdempotencyWindow),
		MaxBytes: maxMemory(cfg), Now: now,
	})
}

func openPebble(cfg *config.Config, f faults, log *slog.Logger) (store.Backend, error) {
	s, err := pebble.Open(pebble.Config{
		Dir: cfg.Data, MaxStoredPerKey: cfg.MaxStoredPerKey, MaxGroupsPerKey: cfg.MaxDevicesPerKey,
		IdempotencyWindow: time.Duration(cfg.IdempotencyWindow), MinFreeBytes: int64(cfg.MinFreeBytes), CacheBytes: int64(cfg.CacheBytes),
		FS: f.disk(), Now: f.now(), Log: log,
	})
	if err != nil {
		return nil, err // a nil *pebble.Store would be a non-nil interface value
	}
	return s, nil
}

// describeProcess describes this node to other nodes that use the same store.
func describeProcess(cfg *config.Config, bound Addrs) store.Process {
	addrs := slices.Concat(cfg.AdvertiseAdmin, addrStrings(bound.Admin), addrStrings(bound.Public), addrStrings(bound.Ops), []string{"?"})
	p := store.Process{Name: nodeName(cfg), Address: addrs[0], InCluster: cfg.ClusterRegistry != "", UsesLeases: registry.Kind(cfg.ClusterRegistry) == registry.Store}
	if setting, err := registry.Parse(cfg.ClusterRegistry); err == nil {
		for _, listed := range setting.Nodes {
			p.Listed = append(p.Listed, listed.Name)
		}
	}
	return p
}

func openRedis(cfg *config.Config, now func() time.Time, log *slog.Logger) (store.Backend, error) {
	s, err := withRedisConfig(cfg, now, log, redis.Open)
	if err != nil {
		return nil, err
	}
	return s, nil
}

// withRedisConfig calls open with the settings of the Redis store.
func withRedisConfig[S any](cfg *config.Config, now func() time.Time, log *slog.Logger, open func(redis.Config) (S, error)) (none S, err error) {
	rc := redis.Config{
		Addresses: cfg.RedisAddress, SentinelMaster: cfg.RedisSentinelMaster,
		Username: cfg.RedisUsername, Password: string(cfg.RedisPassword),
		SentinelUsername: cfg.SentinelUsername, SentinelPassword: string(cfg.SentinelPassword),
		WaitReplicas: cfg.RedisWaitReplicas, Prefix: cfg.RedisPrefix,
		MaxStoredPerKey: cfg.MaxStoredPerKey, MaxGroupsPerKey: cfg.MaxDevicesPerKey,
		IdempotencyWindow: time.Duration(cfg.IdempotencyWindow), Now: now, Log: log,
	}
	if cfg.RedisTLS {
		if rc.TLS, err = (clientTLSFiles{cfg.RedisTLSCA, cfg.RedisTLSCert, cfg.RedisTLSKey}).config(); err != nil {
			return none, fmt.Errorf("redis.tls_ca: %w", err)
		}
	}
	return open(rc)
}

func openPostgres(cfg *config.Config, now func() time.Time, log *slog.Logger) (store.Backend, error) {
	s, err := postgres.Open(postgres.Config{
		DB: cfg.Postgres(), MaxStoredPerKey: cfg.MaxStoredPerKey, MaxGroupsPerKey: cfg.MaxDevicesPerKey,
		IdempotencyWindow: time.Duration(cfg.IdempotencyWindow), Now: now, Log: log,
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}
