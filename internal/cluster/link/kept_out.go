package link

import (
	"maps"
	"net"
	"sync"
	"time"
)

// maxKeptOut limits the number of nodes that keptOutNodes remembers. Further nodes are ignored.
const maxKeptOut = 16

// KeptOutNode is a running node whose links this node refuses, because their secrets or settings
// differ or because it is too old. Unless the registry is a static list, such a node never
// registers, so its attempts to open a link are the only sign of it.
type KeptOutNode struct {
	Host   string    `json:"host"` // the IP address from which the node connects
	Reason string    `json:"reason"`
	Since  time.Time `json:"since"` // the time of the first refusal

	last time.Time // the time of the last refusal
}

// keptOutNodes remembers each refused node for rememberedBeats heartbeat intervals. A node with
// another secret has not proved its name, so the names are shortened and escaped.
type keptOutNodes struct {
	mu    sync.Mutex
	nodes map[string]KeptOutNode // by node name
}

// recordKeptOut records that the named node, which connects from the given address, was refused.
func (ls *Links) recordKeptOut(name string, from net.Addr, reason string) {
	k, now := &ls.keptOut, time.Now()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.expire(now, ls.cfg.Beat)
	name = quoteUntrusted(name)
	n, known := k.nodes[name]
	if !known {
		if len(k.nodes) >= maxKeptOut {
			return
		}
		n.Since = now
	}
	n.Host, _, _ = net.SplitHostPort(from.String())
	n.Reason, n.last = reason, now
	k.nodes[name] = n
}

// forget removes the named node, because it has been accepted.
func (k *keptOutNodes) forget(name string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.nodes, quoteUntrusted(name))
}

// expire removes the nodes that have stopped dialling. The caller must hold k.mu.
func (k *keptOutNodes) expire(now time.Time, beat time.Duration) {
	maps.DeleteFunc(k.nodes, func(_ string, n KeptOutNode) bool { return now.Sub(n.last) > rememberedBeats*beat })
}

// KeptOut returns, by name, the nodes that this node has kept refusing for at least one heartbeat
// interval. A single refusal is normal while the cluster's secret is being changed.
func (ls *Links) KeptOut() map[string]KeptOutNode {
	k := &ls.keptOut
	k.mu.Lock()
	defer k.mu.Unlock()
	k.expire(time.Now(), ls.cfg.Beat)
	all := maps.Clone(k.nodes)
	maps.DeleteFunc(all, func(_ string, n KeptOutNode) bool { return n.last.Sub(n.Since) < ls.cfg.Beat })
	return all
}
