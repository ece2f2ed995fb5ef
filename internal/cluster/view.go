package cluster

import (
	"slices"

	"gopush/internal/cluster/link"
	"gopush/internal/cluster/ring"
)

// view is an immutable snapshot of the nodes and of the assignment of keys to them.
//
// A view has two hash rings, because a cluster may contain comet processes of gopush-cluster, which
// cannot order or store messages for gopush:
//
//	Field    | Has the nodes         | Assigns to a key
//	ring     | gopush nodes          | its owner
//	fullRing | also comet processes  | the node for its subscribers, as gopush-cluster does
//
// Without comet processes, both fields point to the same ring. Both rings omit the nodes that have
// crashed; see takeover.go.
type view struct {
	nodes    []Node                // all registered nodes, including comet processes
	fullRing *ring.Ring            // ring of all registered nodes; nil if no node is known
	peers    []Node                // the gopush nodes, which may include this one
	ring     *ring.Ring            // ring of the gopush nodes; nil if none is known
	self     string                // this node's name if it is in the ring, otherwise ""
	links    map[string]*link.Link // links to the other gopush nodes, by name
	crashed  []string              // the names of the nodes that are registered but have crashed
}

// owner returns the name of the gopush node that orders and stores the messages of key, or "" if no
// node is known.
func (v *view) owner(key string) string { return ringOwner(v.ring, key) }

// subscriberNode returns the name of the node that subscribers of key belong to, or "" if no node
// is known.
func (v *view) subscriberNode(key string) string { return ringOwner(v.fullRing, key) }

func ringOwner(r *ring.Ring, key string) string {
	if r == nil {
		return ""
	}
	return r.Owner(key)
}

// owns reports whether this node owns key.
func (v *view) owns(key string) bool { return v.self != "" && v.owner(key) == v.self }

// reaches reports whether pushes can be passed to the named node now, which may be this one.
func (v *view) reaches(name string) bool {
	if name == v.self {
		return name != ""
	}
	l := v.links[name]
	return l != nil && l.AcceptsPushes()
}

// isLinked reports whether the link to the named node is up.
func (v *view) isLinked(name string) bool {
	l := v.links[name]
	return l != nil && l.Up()
}

// withoutCrashed returns those of the given nodes that have not crashed. This process always stays,
// even if it has taken over the name of a crashed one.
func (v *view) withoutCrashed(nodes []Node) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.Self && slices.Contains(v.crashed, n.Name) })
}

// findNode returns the node with the given name, and reports whether it exists.
func findNode(nodes []Node, name string) (Node, bool) {
	i := slices.IndexFunc(nodes, func(n Node) bool { return n.Name == name })
	if i < 0 {
		return Node{}, false
	}
	return nodes[i], true
}

// newView returns the view with the given registered nodes, gopush nodes and crashed nodes.
func newView(nodes, peers []Node, crashed []string, links *link.Links) *view {
	v := &view{nodes: nodes, peers: peers, crashed: crashed, links: map[string]*link.Link{}}
	v.fullRing = ring.New(ringNodes(v.withoutCrashed(nodes)))
	for _, n := range peers {
		if n.Self {
			v.self = n.Name
		} else if l := links.To(n.Name); l != nil {
			v.links[n.Name] = l
		}
	}

	switch {
	case len(peers) == 0:
		v.ring = nil
	case slices.Equal(ringNodes(peers), ringNodes(nodes)):
		v.ring = v.fullRing // hasCometRing relies on the two pointers being equal.
	default:
		v.ring = ring.New(ringNodes(v.withoutCrashed(peers)))
	}
	return v
}

func withoutSelf(nodes []Node) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Self })
}

// hasSameRings reports whether v assigns every key to the same nodes as the given earlier view
// does, in both rings.
func (v *view) hasSameRings(before *view) bool {
	isSame := func(now, earlier []Node) bool {
		return slices.Equal(ringNodes(v.withoutCrashed(now)), ringNodes(before.withoutCrashed(earlier)))
	}
	return v.self == before.self && isSame(v.nodes, before.nodes) && isSame(v.peers, before.peers)
}

// ringNodes converts nodes to ring nodes.
func ringNodes(nodes []Node) []ring.Node {
	list := make([]ring.Node, len(nodes))
	for i, n := range nodes {
		list[i] = ring.Node{Name: n.Name, Weight: n.Weight}
	}
	return list
}

func nodeNames(nodes []Node) []string {
	list := make([]string, len(nodes))
	for i, n := range nodes {
		list[i] = n.Name
	}
	return list
}
