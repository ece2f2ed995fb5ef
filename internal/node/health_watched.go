package node

import (
	"context"
	"fmt"
	"time"

	"gopush/internal/admin/health"
	"gopush/internal/gateway"
	"gopush/internal/store/pebble"
	"gopush/internal/store/redis"
)

// watched returns the metrics from which package health detects problems.
func (n *Node) watched(ctx context.Context) *health.Metrics {
	m := new(health.Metrics)
	integer := func(name string, value func() int64) { m.Add(name, func() float64 { return float64(value()) }) }
	conditions := n.conditions()
	m.AddCheck("gopush_ready", func() error {
		for _, c := range conditions {
			if err := c.Err(); err != nil {
				return fmt.Errorf("%s: %w", c.Name, err)
			}
		}
		return nil
	})
	m.AddCheck("gopush_store_healthy", func() error {
		err := n.storeHealthy()
		if _, isRedis := n.store.(*redis.Store); isRedis && err != nil {
			// The error may contain only an address, so name the service.
			err = fmt.Errorf("a failure of Redis: %w", err)
		}
		return err
	})
	integer("gopush_draining", n.drain.active)
	m.AddFailure("gopush_config_reload_failed", n.upToDate)
	m.AddFailure("gopush_jwt_keys_failing", n.jwtProblem)

	s := &n.hub.Stats
	for outcome, count := range map[string]func() int64{
		"accepted": s.Pushed.Load, "duplicate": s.Duplicates.Load, "refused": s.Refused.Load,
		"failed": s.Failed.Load, "unknown": s.Unknown.Load, "skipped": s.Skipped.Load,
	} {
		integer(fmt.Sprintf("gopush_pushes_total{outcome=%q}", outcome), count)
	}
	g := n.gateway
	integer("gopush_connections", func() int64 { return int64(g.Connections()) })
	integer("gopush_connections_max", func() int64 { return int64(n.maxConnections()) })
	integer("gopush_accept_failures_total", g.Stats.AcceptFailed.Load)
	integer("gopush_memory_bytes", g.Held)
	integer("gopush_memory_max_bytes", g.MaxMemory)
	for _, reason := range []gateway.Reason{gateway.Slow, gateway.Memory} {
		integer(fmt.Sprintf("gopush_connections_closed_total{reason=%q}", reason), g.Stats.Closed[reason].Load)
	}
	m.Add(health.SlowClients, func() float64 {
		ctx, cancel := context.WithTimeout(ctx, lookEvery/2)
		defer cancel()
		return float64(g.Waiting(ctx))
	})
	for _, c := range n.certificates {
		m.Add(fmt.Sprintf("gopush_certificate_expiry_seconds{of=%q}", c.name), func() float64 { return time.Until(c.current.Load().expires).Seconds() })
	}
	n.watchStore(m)
	if n.cluster != nil {
		m.AddCheck("gopush_cluster_links_healthy", n.linked)
		m.AddCheck("gopush_cluster_registry_healthy", n.cluster.Healthy)
	}
	return m
}

// watchStore adds the metrics of the store to m.
func (n *Node) watchStore(m *health.Metrics) {
	switch s := n.store.(type) {
	case *pebble.Store:
		m.Add("gopush_store_free_bytes", s.FreeBytes)
		m.Add("gopush_store_min_free_bytes", func() float64 { return float64(n.cfg.Load().MinFreeBytes) })
	case *redis.Store:
		m.Add("gopush_redis_may_evict", func() float64 {
			if s.MayEvict() {
				return 1
			}
			return 0
		})
		// AddFailure supplies the error text. The Add below replaces the value.
		m.AddFailure("gopush_redis_foreign_nodes", n.storeConflict)
		m.Add("gopush_redis_foreign_nodes", func() float64 { return float64(s.ForeignNodes()) })
	}
}
