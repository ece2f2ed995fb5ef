package node

import (
	"fmt"
	"log/slog"
	"slices"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster/registry"
	"gopush/internal/config"
	"gopush/internal/store/memory"
	"gopush/internal/store/pebble"
	"gopush/internal/store/redis"
)

// store is the interface that a node needs from a store.
type store interface {
	channel.Store
	channel.Groups
	channel.Tokens
	channel.Limits
	Space() (free, capacity int64) // as in quota.Config
	SetMaxStoredPerKey(n int)
	SetMaxDevicesPerKey(n int)
	SetIdempotencyWindow(d time.Duration)
}

func openStore(cfg *config.Config, f faults, log *slog.Logger) (store, error) {
	switch cfg.Store {
	case "memory":
		return memory.New(memory.Config{
			MaxStoredPerKey: cfg.MaxStoredPerKey, MaxDevicesPerKey: cfg.MaxDevicesPerKey, IdempotencyWindow: time.Duration(cfg.IdempotencyWindow),
			MaxBytes: maxMemory(cfg), Now: f.now(),
		}), nil
	case "redis":
		return openRedis(cfg, f.now(), log)
	}
	s, err := pebble.Open(pebble.Config{
		Dir: cfg.Data, MaxStoredPerKey: cfg.MaxStoredPerKey, MaxDevicesPerKey: cfg.MaxDevicesPerKey,
		IdempotencyWindow: time.Duration(cfg.IdempotencyWindow), MinFreeBytes: int64(cfg.MinFreeBytes), CacheBytes: int64(cfg.CacheBytes),
		FS: f.disk(), Now: f.now(), Log: log,
	})
	if err != nil {
		return nil, err // a nil *pebble.Store would be a non-nil interface value
	}
	return s, nil
}

// process describes this node to other nodes that use the same Redis.
func (n *Node) process(cfg *config.Config) redis.Process {
	addrs := slices.Concat(cfg.AdvertiseAdmin, texts(n.addrs.Admin), texts(n.addrs.Public), texts(n.addrs.Ops), []string{"?"})
	p := redis.Process{Name: nodeName(cfg), Address: addrs[0], InCluster: cfg.ClusterRegistry != ""}
	if setting, err := registry.Parse(cfg.ClusterRegistry); err == nil {
		for _, listed := range setting.Nodes {
			p.Listed = append(p.Listed, listed.Name)
		}
	}
	return p
}

func openRedis(cfg *config.Config, now func() time.Time, log *slog.Logger) (store, error) {
	rc := redis.Config{
		Addresses: cfg.RedisAddress, SentinelMaster: cfg.RedisSentinelMaster,
		Username: cfg.RedisUsername, Password: string(cfg.RedisPassword),
		SentinelUsername: cfg.SentinelUsername, SentinelPassword: string(cfg.SentinelPassword),
		WaitReplicas: cfg.RedisWaitReplicas, Prefix: cfg.RedisPrefix,
		MaxStoredPerKey: cfg.MaxStoredPerKey, MaxDevicesPerKey: cfg.MaxDevicesPerKey,
		IdempotencyWindow: time.Duration(cfg.IdempotencyWindow), Now: now, Log: log,
	}
	if cfg.RedisTLS {
		var err error
		if rc.TLS, err = (clientFiles{cfg.RedisTLSCA, cfg.RedisTLSCert, cfg.RedisTLSKey}).config(); err != nil {
			return nil, fmt.Errorf("redis.tls_ca: %w", err)
		}
	}
	s, err := redis.Open(rc)
	if err != nil {
		return nil, err
	}
	return s, nil
}
