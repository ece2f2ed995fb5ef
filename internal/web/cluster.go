package web

import (
	"context"
	"net/http"
	"time"
)

// clusterTimeout limits how long GET /v1/cluster waits for the other nodes.
const clusterTimeout = 2 * time.Second

var (
	errNoCluster = &problem{Status: http.StatusNotFound, Code: "no_cluster", Message: "this node is in no cluster; set cluster.registry to be in one"}
	errNoOwner   = &problem{Status: http.StatusServiceUnavailable, Code: "no_node", Message: "no node owns the key: none has joined the cluster"}
)

// Cluster provides information about the nodes. Its methods are safe for concurrent use.
type Cluster interface {
	// View returns this node's view of the cluster. It waits for the counts of the other nodes
	// until ctx ends. Nodes that have not answered by then have no counts.
	View(ctx context.Context) ClusterView
	// Owner returns the name and the addresses of the node that currently owns key. ok is false if
	// the key has no owner. Owner does not block.
	Owner(key string) (name string, at ClusterMember, ok bool)
}

// ClusterView is the cluster as one node sees it.
type ClusterView struct {
	// Self is the name of the answering node. It is missing from Nodes before the node has joined
	// and after it has left.
	Self string `json:"self"`
	// Relay is the setting that lets nodes serve subscribers of keys that they do not own.
	Relay bool `json:"relay"`
	// RingChanges counts how often a node joined, left or changed its weight since this node
	// started.
	RingChanges uint64          `json:"ring_changes"`
	Registry    ClusterRegistry `json:"registry"`
	// Nodes lists the nodes of the ring, sorted by name. While the registry is unreachable, these
	// are the last known nodes.
	Nodes []ClusterNode `json:"nodes"`
}

// ClusterRegistry describes the registry through which nodes find each other.
type ClusterRegistry struct {
	Kind    string `json:"kind"` // zookeeper, etcd, static
	Healthy bool   `json:"healthy"`
	Error   string `json:"error,omitempty"` // since when and why it is unreachable
}

// ClusterNode is a node of the ring.
type ClusterNode struct {
	Name   string  `json:"name"`
	Weight int     `json:"weight"`
	Share  float64 `json:"share"` // fraction of all keys, from 0 to 1
	ClusterMember
	*ClusterCounts              // nil if the node did not answer
	Link           *ClusterLink `json:"link,omitempty"` // nil for the answering node
}

// ClusterMember holds the addresses of a node, each as HOST:PORT.
type ClusterMember struct {
	Self  bool     `json:"self"` // true for the answering node
	Admin []string `json:"admin"`
	TCP   []string `json:"tcp"`
	WS    []string `json:"ws"`
}

// ClusterCounts holds the counts that a node reports about itself.
type ClusterCounts struct {
	Connections   int64 `json:"connections"`   // client connections
	Subscriptions int64 `json:"subscriptions"` // subscriptions of these connections
	Keys          int64 `json:"keys"`          // keys with subscribers
	Relays        int64 `json:"relays"`        // subscribed keys that other nodes own
}

// ClusterLink is the link from the node that answers to another one.
type ClusterLink struct {
	Up      bool   `json:"up"`
	Error   string `json:"error,omitempty"` // why the link is down
	Follows int64  `json:"follows"`         // keys relayed from the other node
	// LagSeconds is the longest delay in the last 10 s between the time in a message's ID, which
	// comes from the owner's clock, and the message's arrival here. It is 0 if no message arrived.
	LagSeconds float64 `json:"lag_seconds"`
}

// lists replaces nil by empty lists, which JSON writes as [].
func (m *ClusterMember) lists() {
	for _, l := range []*[]string{&m.Admin, &m.TCP, &m.WS} {
		if *l == nil {
			*l = []string{}
		}
	}
}

// cluster serves GET /v1/cluster.
func (l *listener) cluster(_ http.ResponseWriter, r *http.Request) (any, error) {
	if l.cfg.Cluster == nil {
		return nil, errNoCluster
	}
	if _, err := query(r); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), clusterTimeout)
	defer cancel()
	view := l.cfg.Cluster.View(ctx)
	view.Nodes = orEmpty(view.Nodes)
	for i := range view.Nodes {
		view.Nodes[i].lists()
	}
	return view, nil
}

// ownership is the response to GET /v1/cluster/owner.
type ownership struct {
	Key  string `json:"key"`
	Node string `json:"node"`
	ClusterMember
}

func (l *listener) owner(_ http.ResponseWriter, r *http.Request) (any, error) {
	if l.cfg.Cluster == nil {
		return nil, errNoCluster
	}
	q, err := query(r, "key")
	if err != nil {
		return nil, err
	}
	key, err := l.keyOf(q.Get("key"))
	if err != nil {
		return nil, err
	}
	name, member, ok := l.cfg.Cluster.Owner(key)
	if !ok {
		return nil, errNoOwner
	}
	member.lists()
	return ownership{key, name, member}, nil
}
