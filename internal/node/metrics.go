package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// registerFacts registers what no single part knows: the version, the clock, and limits that follow from settings and the system.
func (n *Node) registerFacts() {
	gauge := func(name, help string, value func() float64) {
		n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "gopush_build_info", Help: "Always 1. The label has the version of the program.",
		ConstLabels: prometheus.Labels{"version": Version},
	}, func() float64 { return 1 }))
	gauge("gopush_connections_max", "Connections that may be open: max_connections, or fewer if the process may not have enough file descriptors.",
		func() float64 { return float64(n.maxConnections()) })
	gauge("gopush_config_loaded_timestamp_seconds", "When the configuration in use was loaded: at the start, or by the last reload that succeeded. Seconds since 1970.",
		func() float64 { return float64(max(n.started.UnixMilli(), n.loaded.Load())) / 1000 })
	now := n.faults.now()
	gauge("gopush_time_seconds", "Clock of the node: seconds since 1970. The clocks of a cluster must agree within a second.",
		func() float64 { return float64(now().UnixNano()) / float64(time.Second) })
	if n.cluster != nil {
		gauge("gopush_cluster_links_healthy", "1 while this node has all the links to other nodes that it needs, else 0: /readyz says which one is missing.", func() float64 {
			if n.linked() != nil {
				return 0
			}
			return 1
		})
	}
}
