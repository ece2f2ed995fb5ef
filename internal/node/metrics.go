package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// registerFacts registers the metrics that belong to no single component: the version, the clock,
// and limits derived from the settings and the system.
func (n *Node) registerFacts() {
	gauge := func(name, help string, value func() float64) {
		n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gopush_build_info", Help: "Always 1. The version label contains the version of gopush.",
		ConstLabels: prometheus.Labels{"version": Version},
	}, func() float64 { return 1 }))
	gauge("gopush_connections_max", "Maximum number of open connections: max_connections, or less if the file descriptor limit is too low for that setting.",
		func() float64 { return float64(n.maxConnections()) })
	gauge("gopush_config_loaded_timestamp_seconds", "Unix time at which the current configuration was loaded, at startup or by the last successful reload.",
		func() float64 { return float64(max(n.started.UnixMilli(), n.loaded.Load())) / 1000 })
	now := n.faults.now()
	gauge("gopush_time_seconds", "Current Unix time on the node's clock. The clocks of all nodes in a cluster must agree within one second.",
		func() float64 { return float64(now().UnixNano()) / float64(time.Second) })
	if n.cluster != nil {
		gauge("gopush_cluster_links_healthy", "1 if this node has all required links to other nodes, otherwise 0. /readyz names the missing link.", func() float64 {
			if n.linked() != nil {
				return 0
			}
			return 1
		})
	}
}
