package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
	"gopush/internal/web"
)

// A load balancer sends no clients to a node that is not ready. Readiness therefore depends only on
// the node itself. A failure of a shared service (Redis or the registry) makes no node unready.
// Otherwise all nodes would be dropped at once, together with the subscribers that they still
// serve.
//
// A single node with a Redis store stays ready for the same reason: no other node could take its
// subscribers, and unstored messages still reach them.

// conditions returns the checks that must pass for this node to be ready.
func (n *Node) conditions() []web.Check {
	checks := []web.Check{{Name: "node", Err: n.drain.check}}
	if n.cluster != nil {
		checks = append(checks, web.Check{Name: "cluster", Err: n.joined}, web.Check{Name: "links", Err: n.accepted})
	}
	if !n.sharesStore() {
		checks = append(checks, web.Check{Name: "store", Err: n.storeHealthy})
	}
	return checks
}

// sharedConditions returns the checks that are reported to operators but do not affect readiness:
// those of shared services, and a failed reload.
func (n *Node) sharedConditions() (checks []web.Check) {
	checks = append(checks, web.Check{Name: "configuration", Err: n.upToDate})
	if n.sharesStore() {
		checks = append(checks, web.Check{Name: "store", Err: n.storeHealthy}, web.Check{Name: "store", Err: n.storeConflict})
	}
	if n.cluster != nil {
		checks = append(checks, web.Check{Name: "registry", Err: n.cluster.Healthy}, web.Check{Name: "links", Err: n.linked})
	}
	return checks
}

// accepted returns an error if this node and the other nodes refuse each other, and the fix must be
// made on this node.
func (n *Node) accepted() error {
	if err := n.cluster.Trusted(); !link.HasExpired(err) {
		return err
	}
	return nil
}

// linked returns an error if this node lacks a required link to another node. It also reports
// expired certificates, which usually expire on all nodes at once.
func (n *Node) linked() error {
	if err := n.cluster.Trusted(); link.HasExpired(err) {
		return err
	}
	return n.links.Missing()
}

// sharesStore reports whether the store is a server that other nodes can use, as opposed to this
// node's own disk or memory.
func (n *Node) sharesStore() bool { return n.cfg.Load().Store == "redis" }

// storeHealthy returns an error if the store currently refuses messages.
func (n *Node) storeHealthy() error {
	if s, ok := n.store.(channel.Health); ok {
		return s.Healthy()
	}
	return nil
}

// storeConflict returns an error if nodes outside this node's cluster use the same Redis.
func (n *Node) storeConflict() error {
	if s, ok := n.store.(interface{ Conflict() error }); ok {
		return s.Conflict()
	}
	return nil
}

// registerReadiness registers the metrics that mirror /readyz.
func registerReadiness(reg prometheus.Registerer, isReady, isOutdated, isStoreHealthy func() bool) {
	gauge := func(name, help string, holds func() bool) {
		value := func() float64 {
			if holds() {
				return 1
			}
			return 0
		}
		reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	gauge("gopush_ready", "1 while the node is ready for clients (/readyz answers 200), else 0.", isReady)
	gauge("gopush_config_reload_failed", "1 if the last reload failed and the node still uses the previous configuration, otherwise 0.", isOutdated)
	gauge("gopush_store_healthy", "1 if the store accepts messages, otherwise 0. While the value is 0, pushes of stored messages fail, but unstored messages are still delivered.", isStoreHealthy)
}
