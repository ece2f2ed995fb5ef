package cluster

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/cluster/link"
)

// maxRotation is how long an operator may take to reload all nodes with new secrets.
const maxRotation = time.Minute

// A MissedRotation is a secret setting that has differed between this node and others for longer
// than a rotation takes. One of the nodes may still accept a secret that has leaked.
type MissedRotation struct {
	Setting string
	Nodes   []string // the nodes that differ from this one, sorted
	Since   time.Time
}

// MissedRotations returns the settings of Config.Credentials that have differed from those of a
// linked node for at least a minute, sorted by name.
func (c *Cluster) MissedRotations() []MissedRotation { return c.rotations.missed(time.Now()) }

// rotations tracks which secret settings differ between this node and the linked nodes. No node is
// refused for a difference, because operators reload one node at a time.
type rotations struct {
	mu    sync.Mutex
	since map[string]map[string]time.Time // when each difference began, by setting and node
}

// update compares this node's digests with those of the linked nodes, which are indexed by name. It
// logs each difference when it begins, and when it is resolved.
func (r *rotations) update(log *slog.Logger, own link.Digests, others map[string]link.Digests) {
	r.mu.Lock()
	before := r.since
	r.mu.Unlock()

	next := map[string]map[string]time.Time{}
	for node, digests := range others {
		settings, isComparable := own.Differences(digests)
		for _, setting := range settings {
			since, isKnown := before[setting][node]
			if !isKnown {
				since = time.Now()
				log.Warn("the secrets of nodes differ: one of them may accept a secret that was replaced; reload every node with the same secrets",
					"setting", setting, "node", node)
			}
			if next[setting] == nil {
				next[setting] = map[string]time.Time{}
			}
			next[setting][node] = since
		}

		for setting, nodes := range before {
			if _, differed := nodes[node]; differed && isComparable && !slices.Contains(settings, setting) {
				log.Info("the secrets of nodes are equal again", "setting", setting, "node", node)
			}
		}
	}

	r.mu.Lock()
	r.since = next
	r.mu.Unlock()
}

func (r *rotations) missed(now time.Time) (all []MissedRotation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, setting := range slices.Sorted(maps.Keys(r.since)) {
		m := MissedRotation{Setting: setting, Since: now}
		for node, since := range r.since[setting] {
			if now.Sub(since) < maxRotation {
				continue
			}
			m.Nodes = append(m.Nodes, node)
			if since.Before(m.Since) {
				m.Since = since
			}
		}
		if len(m.Nodes) > 0 {
			slices.Sort(m.Nodes)
			all = append(all, m)
		}
	}
	return all
}
