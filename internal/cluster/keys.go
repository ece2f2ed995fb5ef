package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// Keys gives this node's connections access to the keys of all nodes. It overrides the methods of
// the hub that involve other nodes; see publish.go, subscribe.go, kick.go and queries.go.
//
// The other methods need no other node. Reads and deletions use the shared store. Infos counts only
// this node's subscribers. CountPatterns counts the patterns of all nodes, because each node
// subscribes to its clients' patterns at every other node.
type Keys struct {
	*channel.Hub
	topology     *topology
	relays       *relays
	patterns     *patterns
	peers        *Peers
	refusal      *atomicError // why other nodes refuse this one; nil if they do not
	disableRelay bool

	waiting waitingPushes
	calls   atomic.Uint64 // the number of the last pushCall

	linkSink channel.SinkID // the sink that represents the links
	// dirtySinks is a channel.SinkSet. It holds the sinks, such as event loops, that received
	// messages or results from a link and need a flush.
	dirtySinks atomic.Uint64
}

func (k *Keys) markDirty(s channel.SinkSet) {
	if s != 0 {
		k.dirtySinks.Or(uint64(s))
	}
}

// errNoNodes is the error for pushes that arrive before this node knows any nodes.
var errNoNodes = fmt.Errorf("%w: the nodes of the cluster are not known yet", message.ErrUnreachable)

// Gateway wraps Keys for use by subscriber connections. It overrides the methods that must
// take comet processes of gopush-cluster or the clocks of other nodes into account.
type Gateway struct {
	*Keys
	now              func() time.Time
	cometKeysChanged chan struct{} // wakes evictCometSubscribers; capacity 1
}

// maxAhead is how far the message IDs of another node may be ahead of this node's clock.
const maxAhead = time.Minute

// HighestID returns an upper bound for the message IDs that any node has assigned so far. The bound
// must cover all nodes, because a subscriber may resume with an ID that another node assigned.
func (g *Gateway) HighestID() int64 {
	return max(g.Hub.HighestID(), message.IDAt(g.now().Add(maxAhead)))
}

// Receiving is like Keys.Receiving, but returns false if the subscribers of key belong to a
// comet process of gopush-cluster.
func (g *Gateway) Receiving(key string) bool {
	return !g.topology.view.Load().belongsToComet(key) && g.Keys.Receiving(key)
}

// StartReceiving is like Keys.StartReceiving, but returns a *message.WrongNode if the
// subscribers of key belong to a comet process of gopush-cluster.
func (g *Gateway) StartReceiving(ctx context.Context, key string) error {
	g.topology.awaitRoutable(ctx)
	v := g.topology.view.Load()
	if v.belongsToComet(key) {
		home, _ := findNode(v.nodes, v.subscriberNode(key))
		return redirect(key, home)
	}
	return g.Keys.StartReceiving(ctx, key)
}
