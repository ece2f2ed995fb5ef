// Package static implements the registry of a cluster whose nodes are listed in the setting
// cluster.registry, with the same list on all nodes. There is no server, so the links between the
// nodes determine which nodes are alive.
//
//	links ──Heard, Silent──> listed nodes that are alive ──> see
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

	"gopush/internal/cluster"
	"gopush/internal/cluster/registry"
)

// Registry implements cluster.Registry and cluster.Pulse with a static list.
type Registry struct {
	self    cluster.Node
	listed  map[string]cluster.Node // the list from the setting; never changed
	changed chan struct{}           // wakes Run; capacity 1

	mu sync.Mutex
	// the other nodes that are alive, with the data that they announced
	there  map[string]cluster.Node
	joined bool  // this node has joined; ignored while another process uses its name
	taken  error // non-nil while another process serves under this node's name
	// holder describes the other process that serves under this node's name. It is reported in
	// place of this node while the field "taken" is non-nil.
	holder cluster.Node
}

// New returns the registry for this node, which the first argument describes. The list has the form
// that registry.Parse returns. This node's weight is taken from the list.
func New(self cluster.Node, list []cluster.Node) (*Registry, error) {
	r := &Registry{listed: map[string]cluster.Node{}, changed: make(chan struct{}, 1), there: map[string]cluster.Node{}}
	for _, n := range list {
		r.listed[n.Name] = n
	}
	own, listed := r.listed[self.Name]
	if !listed {
		names := slices.Sorted(maps.Keys(r.listed))
		return nil, fmt.Errorf("this node, %q, is not in the list of cluster.registry, which has %s: add it there, on all nodes, or set node to one of them", self.Name, strings.Join(names, ", "))
	}
	if self.Weight > 1 && self.Weight != own.Weight {
		return nil, fmt.Errorf("this node has the weight %d, and %d in the list of cluster.registry: write %s=%s*%[1]d there, on all nodes", self.Weight, own.Weight, self.Name, own.Admin[0])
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
func (r *Registry) Run(ctx context.Context, see func([]cluster.Node)) {
	view := &registry.View{See: see}
	for {
		view.Show(time.Now(), r.nodes())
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
	r.change(func() { r.joined = true })
	return nil
}

// Leave removes this node from the reported nodes. Other nodes remove it when it announces over the
// links that it has left.
func (r *Registry) Leave(context.Context) error {
	r.change(func() { r.joined = false })
	return nil
}

// Healthy returns an error only if another process uses this node's name. There is no server that
// could be unreachable.
func (r *Registry) Healthy() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.taken
}

// Weight returns the weight of this node in the list.
func (r *Registry) Weight() int { return r.self.Weight }

// Place returns this node's addresses in the list.
func (r *Registry) Place() []string { return r.listed[r.self.Name].Admin }

// Taken records whether another process serves under this node's name: a non-nil err means that one
// does. This node then stands by until Taken is called with nil. Taken returns the error of the
// previous call.
func (r *Registry) Taken(err error) (was error) {
	r.change(func() {
		if was, r.taken = r.taken, err; was == nil {
			r.holder = r.listed[r.self.Name]
		}
	})
	return was
}

// Heard records that there is a link to the node n, and that n has announced over this link that it
// has joined. Heard ignores a node that is not in the list. The addresses at which other nodes
// reach n are taken from the list. The weight is the one that n announces, so that all nodes use
// the same weight. If n announces no weight, the weight in the list is used.
func (r *Registry) Heard(n cluster.Node) {
	listed, ok := r.listed[n.Name]
	if !ok {
		return
	}
	if n.Weight < 1 || n.Weight > registry.MaxWeight {
		n.Weight = listed.Weight
	}
	n.Admin, n.Self = listed.Admin, false
	n.TCP, n.WS = slices.Clone(n.TCP), slices.Clone(n.WS)
	if n.Name == r.self.Name {
		r.change(func() { r.holder = n })
		return
	}
	r.set(n.Name, &n)
}

// Silent records that the named node has missed three heartbeats or is leaving.
func (r *Registry) Silent(name string) {
	if name != r.self.Name {
		r.set(name, nil)
	}
}

// Listed returns all other nodes in the list, sorted by name, whether they are alive or not.
func (r *Registry) Listed() (all []cluster.Node) {
	// Sort the nodes. The error that names the first refusing node would otherwise vary between
	// calls, and be logged again each time.
	for _, name := range slices.Sorted(maps.Keys(r.listed)) {
		if name != r.self.Name {
			all = append(all, r.listed[name])
		}
	}
	return all
}

// set records that the named node is alive, or that it is not if n is nil.
func (r *Registry) set(name string, n *cluster.Node) {
	r.change(func() {
		if n != nil {
			r.there[name] = *n
		} else {
			delete(r.there, name)
		}
	})
}

// change calls the given function with r.mu held, and then wakes Run.
func (r *Registry) change(do func()) {
	r.mu.Lock()
	do()
	r.mu.Unlock()
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// nodes returns the serving nodes in no particular order.
func (r *Registry) nodes() []cluster.Node {
	r.mu.Lock()
	defer r.mu.Unlock()
	nodes := slices.Collect(maps.Values(r.there))
	switch {
	case r.taken != nil:
		nodes = append(nodes, r.holder)
	case r.joined:
		nodes = append(nodes, r.self)
	}
	return nodes
}
