package stores

import (
	"context"
	"fmt"

	"gopush/internal/access/fingerprints"
	"gopush/internal/config"
	"gopush/internal/store"
	"gopush/internal/store/redis"
)

// Probe tries the server of the configured store, and returns the guarantees that are weaker there.
// An error means that gopush cannot work there, and says what to change. Probe leaves no data
// behind, and is safe beside running nodes. It does nothing for a store without a server.
func Probe(ctx context.Context, cfg *config.Config) ([]store.Finding, error) {
	server := NewDriver(cfg, Env{}).Server
	if server == nil {
		return nil, nil
	}
	findings, err := server.probe(ctx)
	if err != nil {
		return nil, err
	}
	identity, items, err := server.peekItems(ctx, fingerprints.Set)
	if err != nil {
		return nil, fmt.Errorf("read the fingerprints of secrets: %w", err)
	}
	return findings, server.node.Check(identity, items)
}

func peekRedis(ctx context.Context, cfg *config.Config, set string) (identity string, items []store.Item, err error) {
	items, err = withRedisConfig(cfg, Env{}, func(rc redis.Config) (items []store.Item, err error) {
		identity, items, err = redis.PeekItems(ctx, rc, set)
		return items, err
	})
	return identity, items, err
}

func probeRedis(ctx context.Context, cfg *config.Config) ([]store.Finding, error) {
	findings, err := withRedisConfig(cfg, Env{}, func(rc redis.Config) ([]store.Finding, error) { return redis.Probe(ctx, rc) })
	if err != nil {
		return nil, addRedisHint(ctx, err, cfg.RedisAddress)
	}
	if cfg.RedisTLS && cfg.RedisTLSVerify == "none" {
		findings = append(findings, store.Finding{
			Problem: "The certificate of Redis is not verified, so anyone on the network path can pose as Redis.",
			Advice:  "If the host publishes its CA certificate, put it in redis.tls_ca, and set redis.tls_verify to ca.",
		})
	}
	return findings, nil
}
