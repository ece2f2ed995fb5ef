// Package static implements the registry of a cluster whose nodes are listed in the setting
// cluster.registry, with the same list on all nodes. There is no server, so the links between
// the nodes determine which nodes are alive.
//
//	links ──MarkAlive, MarkDead──> listed nodes that are alive ──> callback of Run
//
// Nodes send heartbeats over their links; this package does not know how. At the start, no other
// node counts as alive, so a listed node that is down or belongs to another cluster never owns a
// key.
package static

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// Registry implements cluster.Registry and cluster.StaticRegistry with a static list.
type Registry struct {
	self    cluster.Node
	listed  map[string]cluster.Node // the nodes listed in cluster.registry, by name; never changed
	changed chan struct{}           // wakes Run; capacity 1

	mu sync.Mutex
	// alive holds the other nodes that are alive, by name, with the data that they announced.
	alive        map[string]cluster.Node
	joined       bool  // this node has joined; ignored while another process uses its name
	nameConflict error // non-nil while another process serves under this node's name
	// nameHolder describes the other process that serves under this node's name. It is reported in
	// place of this node while nameConflict is non-nil. A conflict begins with this node's entry in
	// the list, and MarkAlive replaces that with what the other process announces over its link.
	nameHolder cluster.Node
}

// New returns the registry for this node, which the first argument describes. The list has the form
// that registry.Parse returns. This node's weight is taken from the list.
func New(self cluster.Node, list []cluster.Node) (*Registry, error) {
	r := &Registry{listed: map[string]cluster.Node{}, changed: make(chan struct{}, 1), alive: map[string]cluster.Node{}}
	for _, n := range list {
		r.listed[n.Name] = n
	}
	own, listed := r.listed[self.Name]
	if !listed {
		names := slices.Sorted(maps.Keys(r.listed))
		return nil, fmt.Errorf("this node, %q, is not in the list of cluster.registry, which has %s: add it there, on all nodes, or set node to one of them", self.Name, strings.Join(names, ", "))
	}
	hasConfiguredWeight := self.Weight > 1 // The default of cluster.weight is 1.
	if hasConfiguredWeight && self.Weight != own.Weight {
		return nil, fmt.Errorf("cluster.weight is %d, but this node has the weight %d in cluster.registry: write %s=%s*%[1]d there, on all nodes", self.Weight, own.Weight, self.Name, own.Admin[0])
	}
	r.self = self
	r.self.Weight, r.self.Self = own.Weight, true
	if len(self.Admin) == 0 {
		r.self.Admin = own.Admin
	}
	return r, nil
}

// Run passes the nodes that are alive to the callback, at the start and after each change. It
// returns when ctx ends.
func (r *Registry) Run(ctx context.Context, report func([]cluster.Node)) {
	reporter := &registry.Reporter{OnChange: report}
	for {
		reporter.Update(time.Now(), r.nodes())
		select {
		case <-ctx.Done():
			return
		case <-r.changed:
		}
	}
}

// Join adds this node to the reported nodes. Other nodes add it when it announces over the links
// that it has joined.
func (r *Registry) Join(context.Context) error {
	r.update(func() { r.joined = true })
	return nil
}

// Leave removes this node from the reported nodes. Other nodes remove it when it announces over the
// links that it has left.
func (r *Registry) Leave(context.Context) error {
	r.update(func() { r.joined = false })
	return nil
}

// Healthy returns an error only if another process uses this node's name. There is no server that
// could be unreachable.
func (r *Registry) Healthy() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.nameConflict
}

// Weight returns the weight of this node in the list.
func (r *Registry) Weight() int { return r.self.Weight }

// ListedAddrs returns this node's addresses in the list.
func (r *Registry) ListedAddrs() []string { return r.listed[r.self.Name].Admin }

// SetNameConflict records whether another process serves under this node's name. A non-nil err
// describes the conflict, and this node then owns no keys until SetNameConflict is called with nil.
// The result is the error that was passed to the previous call.
func (r *Registry) SetNameConflict(err error) (previous error) {
	r.update(func() {
		previous, r.nameConflict = r.nameConflict, err
		if previous == nil { // Do not keep what the process of an earlier conflict has announced.
			r.nameHolder = r.listed[r.self.Name]
		}
	})
	return previous
}

// MarkAlive records that there is a link to the node n, and that n has announced over this link
// that it has joined. MarkAlive ignores a node that is not in the list. The addresses at which
// other nodes reach n are taken from the list. The weight is the one that n announces, so that all
// nodes use the same weight. If n announces no weight, the weight in the list is used.
func (r *Registry) MarkAlive(n cluster.Node) {
	listed, ok := r.listed[n.Name]
	if !ok {
		return
	}
	if n.Weight < 1 || n.Weight > registry.MaxWeight {
		n.Weight = listed.Weight
	}
	n.Admin, n.Self = listed.Admin, false
	n.TCP, n.WS = slices.Clone(n.TCP), slices.Clone(n.WS)
	if n.Name == r.self.Name { // n is the other process of a name conflict.
		r.update(func() { r.nameHolder = n })
		return
	}
	r.update(func() { r.alive[n.Name] = n })
}

// MarkDead records that the named node has missed three heartbeats or is leaving. It ignores this
// node's own name, because only SetNameConflict ends a conflict.
func (r *Registry) MarkDead(name string) {
	if name != r.self.Name {
		r.update(func() { delete(r.alive, name) })
	}
}

// ListedNodes returns all other nodes in the list, sorted by name, whether they are alive or not.
func (r *Registry) ListedNodes() (all []cluster.Node) {
	// Keep the order fixed. If several nodes refuse this node, the error names the first of them.
	// With a varying order, that error would change and be logged again each time.
	for _, name := range slices.Sorted(maps.Keys(r.listed)) {
		if name != r.self.Name {
			all = append(all, r.listed[name])
		}
	}
	return all
}

// update calls the given function with r.mu held, and then wakes Run.
func (r *Registry) update(apply func()) {
	r.mu.Lock()
	apply()
	r.mu.Unlock()
	sleep.Signal(r.changed)
}

// nodes returns the nodes that are alive and have joined, in no particular order.
func (r *Registry) nodes() []cluster.Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	nodes := slices.Collect(maps.Values(r.alive))
	switch {
	case r.nameConflict != nil:
		nodes = append(nodes, r.nameHolder)
	case r.joined:
		nodes = append(nodes, r.self)
	}
	return nodes
}
