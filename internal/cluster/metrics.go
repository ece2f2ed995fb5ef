package cluster

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/base/metric"
)

// Stats holds the cluster's counters. It is safe for concurrent use.
type Stats struct {
	RingChanges atomic.Int64 // how often the hash ring has changed
	Takeovers   atomic.Int64 // how often this node has concluded that another one has crashed
	// how often this node stored messages for a key that another node owns
	NonOwnerWrites atomic.Int64
	// NonOwnerWritesUnreported counts the cases in NonOwnerWrites in which the owner was not
	// notified, because too many notifications were pending.
	NonOwnerWritesUnreported atomic.Int64
	// number of keys whose messages this node currently receives from their owners
	Relays atomic.Int64
	// Refollowed counts how often this node asked again for a key's messages, because the owner or
	// the link had changed.
	Refollowed atomic.Int64
	Refused    atomic.Int64 // requests for a key's messages that the owner refused

	lag lagStats
}

// Register registers the cluster's metrics with reg.
func (c *Cluster) Register(reg prometheus.Registerer) {
	c.Stats.lag.seconds = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name:    "gopush_cluster_relay_lag_seconds",
		Help:    "Time from when the key's owner assigned a message ID until this node received the message. Clock differences between the nodes affect the value.",
		Buckets: []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
	})
	reg.MustRegister(c.Stats.lag.seconds)
	metric.Counter(reg, "gopush_cluster_ring_changes_total", "Changes of the cluster's hash ring: a node joined, left or changed its weight.", &c.Stats.RingChanges)
	metric.Counter(reg, "gopush_cluster_takeovers_total", "Times this node found that another node had crashed, and moved its keys without waiting for the registry.", &c.Stats.Takeovers)
	metric.Gauge(reg, "gopush_cluster_waiting_pushes", "Pushes that wait because the owner of their key cannot be reached.", c.Keys.waiting.count.Load)
	metric.Counter(reg, "gopush_cluster_stale_forwards_total", "Keys for which this node stored messages although another node owned the key. This node then notifies the owner.", &c.Stats.NonOwnerWrites)
	metric.Counter(reg, "gopush_cluster_stale_forwards_untold_total", "Keys in gopush_cluster_stale_forwards_total whose owner was not notified, because the queue of notifications was full.", &c.Stats.NonOwnerWritesUnreported)
	metric.Counter(reg, "gopush_cluster_refollows_total", "Times this node subscribed again to a relayed key, at a new owner or over a new link.", &c.Stats.Refollowed)
	metric.Counter(reg, "gopush_cluster_follows_refused_total", "Times the owner of a key refused this node's request to receive the key's messages for its subscribers.", &c.Stats.Refused)
	metric.Gauge(reg, "gopush_cluster_nodes", "Nodes in the cluster's hash ring, as this node sees it.", c.countRingNodes)
	metric.Gauge(reg, "gopush_cluster_owned_ratio", "Share of all keys that this node owns, 0 to 1.", c.ownedShare)
	metric.Gauge(reg, "gopush_cluster_registry_healthy", "1 while the registry can be reached, else 0.", func() float64 { return oneIf(c.Healthy() == nil) })
	metric.Gauge(reg, "gopush_cluster_links_up", "Working links from this node to other nodes. In a healthy cluster, this is gopush_cluster_nodes - 1.", c.countLinksUp)
	metric.Gauge(reg, "gopush_cluster_relays", "Keys that other nodes own and whose messages this node relays to its own subscribers.", c.Stats.Relays.Load)
	metric.Gauge(reg, "gopush_cluster_relays_catching_up", "Relayed keys whose missed messages are being read from the store.", c.Keys.Stats.CatchingUp.Load)
}

func oneIf(cond bool) float64 {
	if cond {
		return 1
	}
	return 0
}

// ownedShare returns the fraction of all keys that this node owns.
func (t *topology) ownedShare() float64 {
	v := t.view.Load()
	if v.self == "" {
		return 0
	}
	return v.ring.Shares()[v.self]
}

func (t *topology) countRingNodes() int {
	v := t.view.Load()
	return len(v.withoutCrashed(v.nodes))
}

func (t *topology) countLinksUp() (up float64) {
	for _, l := range t.view.Load().links {
		up += oneIf(l.Up())
	}
	return up
}

// RelayCounts returns how many keys are relayed from each node.
func (c *Cluster) RelayCounts() map[string]int64 {
	n := map[string]int64{}
	c.Keys.relays.each(func(_ *relayShard, _ string, r *relay) { n[r.owner]++ })
	return n
}
