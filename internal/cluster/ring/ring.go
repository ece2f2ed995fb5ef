// Package ring assigns each key to a node by consistent hashing. It uses the same ketama algorithm
// as gopush-cluster, so that both assign every key to the same node.
//
//	0 ──•n2───•n1─────•n1──•n3───────•n2── 2^32, which wraps to 0
//	              ^ SHA-1 of the key: its owner is the node of the next point, n1
//
// A node has 255 points per unit of weight. A ring is immutable; when the nodes change, the caller
// builds a new one. A new node takes its share from all others, and the share of a removed node is
// spread over them. No key moves between two nodes that stay. The package does not know which nodes
// are alive or how to reach them.
package ring

import (
	"cmp"
	"crypto/sha1"
	"encoding/binary"
	"slices"
	"strconv"
)

const (
	// PointsPerWeight is how many points on the ring a node of weight 1 has.
	PointsPerWeight = 255
	// MaxWeight is the largest weight of a node. Such a node has 255,000 points.
	MaxWeight = 1000
)

// stackKeyBytes is the length of the longest key that is hashed without an allocation.
const stackKeyBytes = 255

// Node is a node on the ring.
type Node struct {
	Name   string
	Weight int // relative share of the keys; 0 or less means none
}

// Ring maps every key to a node. It is immutable and safe for concurrent use. The zero Ring has no
// nodes.
type Ring struct {
	nodes  []Node   // sorted by name
	points []uint32 // positions of all points on the ring, in ascending order
	owners []uint32 // owners[i] is the index in nodes of the owner of points[i]
}

// New returns the ring of nodes, whose order does not matter. A weight above MaxWeight counts as
// MaxWeight. If a name occurs several times, the largest weight is used.
//
// If points of several nodes collide (about eight of 255,000 with 1,000 nodes of weight 1), the
// name that is first in byte order gets the point. In gopush-cluster, the result depends on an
// unstable sort and on map order, so even two of its own processes may disagree there.
func New(nodes []Node) *Ring {
	r := &Ring{nodes: normalizeNodes(nodes)}
	all := r.hashPoints()
	slices.SortFunc(all, func(a, b point) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.owner, b.owner)) })
	r.points = make([]uint32, len(all))
	r.owners = make([]uint32, len(all))
	for i, p := range all {
		r.points[i], r.owners[i] = p.at, p.owner
	}
	return r
}

// normalizeNodes returns nodes sorted by name, without duplicates, and with their effective
// weights.
func normalizeNodes(nodes []Node) []Node {
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		nodes[i].Weight = min(max(n.Weight, 0), MaxWeight)
	}
	// Among equal names the largest weight comes first, because CompactFunc keeps the first.
	slices.SortFunc(nodes, func(a, b Node) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(b.Weight, a.Weight)) })
	return slices.CompactFunc(nodes, func(a, b Node) bool { return a.Name == b.Name })
}

// point is a position on the ring, with the index in Ring.nodes of the node that it belongs to.
type point struct{ at, owner uint32 }

// hashPoints returns the points of all nodes: the hashes of "name:1", "name:2" and so on.
func (r *Ring) hashPoints() (all []point) {
	for owner, n := range r.nodes {
		label := []byte(n.Name + ":")
		for i := 1; i <= PointsPerWeight*n.Weight; i++ {
			all = append(all, point{hash(strconv.AppendInt(label, int64(i), 10)), uint32(owner)})
		}
	}
	return all
}

// hash returns the last four bytes of the SHA-1 of b.
func hash(b []byte) uint32 {
	sum := sha1.Sum(b)
	return binary.BigEndian.Uint32(sum[sha1.Size-4:])
}

// hashKey returns the hash of key. It copies key to the stack, because converting a long string to
// bytes allocates.
func hashKey(key string) uint32 {
	if len(key) > stackKeyBytes {
		return hash([]byte(key))
	}
	var b [stackKeyBytes]byte
	return hash(b[:copy(b[:], key)])
}

// Owner returns the name of the node that owns key: the node of the first point at or after the
// key's hash, wrapping around at the end. It returns "" if no node has a positive weight.
func (r *Ring) Owner(key string) string {
	if len(r.points) == 0 {
		return ""
	}
	i, _ := slices.BinarySearch(r.points, hashKey(key))
	if i == len(r.points) {
		i = 0
	}
	return r.nodes[r.owners[i]].Name
}

// Nodes returns the nodes sorted by name, with their effective weights. The caller owns the slice.
func (r *Ring) Nodes() []Node { return slices.Clone(r.nodes) }

// Shares returns the fraction of all keys that each node owns. The fractions add up to 1 unless no
// node has a positive weight. The caller owns the map.
func (r *Ring) Shares() map[string]float64 {
	shares := make(map[string]float64, len(r.nodes))
	for _, n := range r.nodes {
		shares[n.Name] = 0
	}
	for i, owner := range r.owners {
		shares[r.nodes[owner].Name] += float64(r.arc(i)) / (1 << 32)
	}
	return shares
}

// arc returns the number of hashes that belong to point i: those above the previous point, up to
// and including point i.
func (r *Ring) arc(i int) uint64 {
	if i > 0 {
		return uint64(r.points[i] - r.points[i-1])
	}
	// The arc of the first point begins after the last one, and wraps around.
	last := r.points[len(r.points)-1]
	return uint64(r.points[0]) + 1<<32 - uint64(last)
}
