package node

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"gopush/internal/config"
	"gopush/internal/namespace"
)

// usage holds the metrics that show who causes the load. A counter keeps its value across reloads,
// for as long as its API key or namespace is configured.
type usage struct {
	requests                  labelledCounters // by API key
	pushes, deliveries, drops labelledCounters // by namespace
}

func newUsage() *usage {
	return &usage{
		requests: newLabelledCounters("gopush_api_key_requests_total", "name",
			"HTTP requests and Redis commands that were sent with each API key, including those for which it lacks the permission. A batch counts once."),
		pushes: newLabelledCounters("gopush_namespace_pushes_total", "prefix",
			"Accepted pushes, counted on the node that owns the key. Each configured namespace has a counter, and a key counts for the one with its longest prefix."),
		deliveries: newLabelledCounters("gopush_namespace_deliveries_total", "prefix",
			"Like gopush_deliveries_total, by namespace. A delivery to a pattern's subscriber counts for the namespace with which the pattern begins."),
		drops: newLabelledCounters("gopush_namespace_dropped_total", "prefix",
			"Like the sum of gopush_dropped_slow_total and gopush_dropped_live_total, by namespace."),
	}
}

func (u *usage) register(reg prometheus.Registerer) {
	reg.MustRegister(u.requests.vec, u.pushes.vec, u.deliveries.vec, u.drops.vec)
}

// requestCounters returns a counter for each of the API keys, and removes those of other API keys.
func (u *usage) requestCounters(keys []config.APIKey) []prometheus.Counter {
	var names []string
	for _, key := range keys {
		names = append(names, key.PrintableName())
	}
	return u.requests.keepOnly(names)
}

// namespaceCounters returns the counters of each namespace by its prefix, and removes those of
// other namespaces.
func (u *usage) namespaceCounters(namespaces []config.Namespace) map[string]*namespace.Counters {
	var prefixes []string
	for _, n := range namespaces {
		prefixes = append(prefixes, valueOrZero(n.Prefix))
	}
	pushes, deliveries, drops := u.pushes.keepOnly(prefixes), u.deliveries.keepOnly(prefixes), u.drops.keepOnly(prefixes)

	byPrefix := map[string]*namespace.Counters{}
	for i, prefix := range prefixes {
		byPrefix[prefix] = &namespace.Counters{Pushes: pushes[i], Deliveries: deliveries[i], Drops: drops[i]}
	}
	return byPrefix
}

// labelledCounters is a metric with one label, whose values come from the configuration.
type labelledCounters struct {
	vec    *prometheus.CounterVec
	values []string // the label's current values; used only while a configuration is applied
}

func newLabelledCounters(name, label, help string) labelledCounters {
	return labelledCounters{vec: prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})}
}

// keepOnly returns the counter for each of the label's values, and removes all other counters.
func (c *labelledCounters) keepOnly(values []string) (counters []prometheus.Counter) {
	before := c.values
	c.values = nil
	for _, value := range values {
		value = strings.ToValidUTF8(value, "\uFFFD") // WithLabelValues would panic.
		c.values = append(c.values, value)
		counters = append(counters, c.vec.WithLabelValues(value))
	}

	for _, value := range before {
		if !slices.Contains(c.values, value) {
			c.vec.DeleteLabelValues(value)
		}
	}
	return counters
}
