package node

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"gopush/internal/admin"
	"gopush/internal/admin/health"
	"gopush/internal/gateway"
	"gopush/internal/store/pebble"
	"gopush/internal/store/redis"
	"gopush/internal/web"
)

// slowClientsTimeout limits the time for counting slow clients. It is half the interval of the
// health check.
const slowClientsTimeout = 500 * time.Millisecond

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
		ctx, cancel := context.WithTimeout(ctx, slowClientsTimeout)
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

// status returns the node's status without the rates and latencies. The state names are those of
// admin.NodeStatus.
func (n *Node) status() admin.NodeStatus {
	cfg := n.cfg.Load()
	s := admin.NodeStatus{
		State: "serving", Version: Version, Started: n.started.UTC().Truncate(time.Second), Share: 1,
	}
	if addrs := slices.Concat(cfg.AdvertiseAdmin, texts(n.addrs.Admin)); len(addrs) > 0 {
		s.Address = addrs[0]
	}
	if n.cluster != nil {
		s.Share = 0
		if owners := n.cluster.Ring(); owners != nil {
			s.Share = math.Round(1000*owners.Shares()[nodeName(cfg)]) / 1000
		}
	}
	switch phase := n.drain.Status().Phase; {
	case phase == drained.String():
		s.State = "drained"
	case phase != serving.String():
		s.State = "draining"
	case web.AnyFails(n.conditions()):
		s.State = "not_ready"
	}
	return s
}

// needs returns the state of the node's dependencies: the disk or Redis, and the registry.
func (n *Node) needs() (all []admin.Need) {
	need := func(name, well string, err error) {
		state := "working"
		if err != nil {
			state, well = "failing", err.Error()
		}
		all = append(all, admin.Need{Name: name, State: state, Text: well})
	}
	switch s := n.store.(type) {
	case *pebble.Store:
		need("disk", health.Bytes(s.FreeBytes())+" free", n.storeHealthy())
	case *redis.Store:
		need("Redis", "", n.storeHealthy())
	}
	if name := registryNames[n.registry]; name != "" {
		need(name, "", n.cluster.Healthy())
	}
	return all
}
