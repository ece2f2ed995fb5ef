package link

import (
	"maps"
	"sync"
	"time"
)

// rememberedBeats is the number of heartbeat intervals for which unlistedNodes and keptOutNodes
// remember a refused node. A refused node that is still running dials again at least every 1.5
// seconds, and each attempt restarts this period.
const rememberedBeats = 3

// unlistedNodes remembers the nodes that know the cluster's secret but were refused because they
// are not in this node's static list (Config.IsListed).
type unlistedNodes struct {
	mu    sync.Mutex
	nodes map[string]unlistedNode // by node name; has at most maxRefused entries
}

type unlistedNode struct {
	joined bool
	until  time.Time
}

// checkListed returns an error that refuses the link if the peer is not in this node's static list,
// and otherwise nil. It remembers a refused peer for Links.Unlisted.
func (ls *Links) checkListed(peer Hello) error {
	if ls.cfg.IsListed == nil || ls.cfg.IsListed(peer.Name) {
		return nil
	}
	u := &ls.unlisted
	u.mu.Lock()
	if _, known := u.nodes[peer.Name]; known || len(u.nodes) < maxRefused {
		u.nodes[peer.Name] = unlistedNode{peer.Joined, time.Now().Add(rememberedBeats * ls.cfg.Beat)}
	}
	u.mu.Unlock()
	return ls.refusalWithStanding(ErrDiffers, "DIFFERS", "%s", NotListedError(peer.Name, ls.cfg.Self().Name))
}

// NotListedError returns an error that says that "node" is missing from the static list of cluster
// nodes that is configured on the node named "owner". The error wraps ErrDiffers.
func NotListedError(node, owner string) error {
	return &wrappedError{"cluster.registry differs: node " + quoteUntrusted(node) + " is not in the list of node " + quoteUntrusted(owner), ErrDiffers}
}

// Unlisted returns the running nodes that dial this node but are missing from its configured static
// list of cluster nodes. The map has an entry for each such node's name, which is true if that node
// owns keys.
func (ls *Links) Unlisted() map[string]bool {
	u, now := &ls.unlisted, time.Now()
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.nodes, func(_ string, n unlistedNode) bool { return now.After(n.until) })
	all := make(map[string]bool, len(u.nodes))
	for name, n := range u.nodes {
		all[name] = n.joined
	}
	return all
}

// AcceptedHellos returns the Hellos of the nodes that have a link to this one.
func (ls *Links) AcceptedHellos() (all []Hello) {
	ls.eachAccepted(func(a *acceptedConn) { all = append(all, a.peer) })
	return all
}
