package node

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"gopush/internal/web"
)

// stats provides the counters for the gopush-cluster-compatible /stat route.
type stats struct{ n *Node }

func (s stats) Channels() web.ChannelStats {
	c := &s.n.hub.Stats
	created, deleted := c.Created.Load(), c.Deleted.Load()
	return web.ChannelStats{Access: c.Subscribed.Load(), Create: created, Delete: deleted, Current: created - deleted}
}

func (s stats) Messages() web.MessageStats {
	c := &s.n.hub.Stats
	failed := c.Failed.Load() + c.Unknown.Load() + c.Skipped.Load() + c.Refused.Load()
	return web.MessageStats{Succeed: c.Pushed.Load(), Failed: failed}
}

func (s stats) Connections() web.ConnectionStats {
	c := &s.n.hub.Stats
	return web.ConnectionStats{Add: c.Subscribed.Load(), Remove: c.Unsubscribed.Load()}
}

func (s stats) Config() map[string]any { return s.n.cfg.Load().Map() }

// register registers the metrics of all components.
func (n *Node) register() {
	n.metrics.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	n.hub.Stats.Register(n.metrics)
	n.gateway.Register(n.metrics)
	n.redis.Register(n.metrics)
	n.commands.Register(n.metrics)
	if s, ok := n.store.(interface{ RegisterMetrics(prometheus.Registerer) }); ok {
		s.RegisterMetrics(n.metrics)
	}
	n.registerFacts()
	n.drain.register(n.metrics)
	conditions := n.conditions()
	registerReadiness(n.metrics, func() bool { return !web.AnyFails(conditions) }, func() bool { return n.upToDate() != nil }, func() bool { return n.storeHealthy() == nil })
	if n.cluster != nil {
		n.cluster.Register(n.metrics)
		n.links.Stats.Register(n.metrics)
	}
	if n.tokens != nil {
		n.tokens.RegisterMetrics(n.metrics)
	}
}
