package cluster

import (
	"context"
	"slices"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/channel"
)

// A comet process is the server of gopush-cluster that holds client connections, and a web process
// is the server that accepts pushes. A web process sends each push to the key's home, which is the
// node that the ring of all registered nodes assigns the key to. If the home is a comet process,
// subscribers on this node would miss unstored messages, because a comet process forwards nothing.
// This node therefore disconnects those subscribers, as a comet process would. The clients then
// find the right node with /server/get.

// Subscribers of keys that have moved to a comet process are disconnected at a limited rate,
// because their clients reconnect immediately, and most of them to the same node.
const (
	evictBatchSize = 500 // subscribers closed between two pauses
	evictPause     = 100 * time.Millisecond
)

// hasComets reports whether a comet (a connection server of gopush-cluster) is registered. A comet
// builds its hash ring from the registry alone, so after a takeover it would disagree with this
// node about the owners of keys.
func (v *view) hasComets() bool {
	return slices.ContainsFunc(v.nodes, func(n Node) bool { return n.Legacy })
}

// hasCometRing reports whether comet processes make the ring of all nodes differ from the ring of
// the gopush nodes.
func (v *view) hasCometRing() bool { return v.fullRing != v.ring }

// belongsToComet reports whether subscribers of key belong to a comet process of gopush-cluster.
func (v *view) belongsToComet(key string) bool {
	if !v.hasCometRing() {
		return false
	}
	home, _ := findNode(v.nodes, v.subscriberNode(key))
	return home.Legacy
}

// BelongsToComet reports whether subscribers of key belong to a comet process of gopush-cluster.
func (g *Gateway) BelongsToComet(ctx context.Context, key string) bool {
	g.topology.awaitRoutable(ctx)
	return g.topology.view.Load().belongsToComet(key)
}

// evictCometSubscribers runs until ctx ends. After each change of the nodes, it disconnects the
// subscribers of keys that are now assigned to a comet process of gopush-cluster.
func (g *Gateway) evictCometSubscribers(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.cometKeysChanged:
		}
		if !g.topology.view.Load().hasCometRing() {
			continue
		}
		closed, closedAtPause := 0, 0
		for _, key := range g.Subscribed("*", 0) {
			if !g.topology.view.Load().belongsToComet(key) {
				continue
			}
			n, err := g.DisconnectMoved(ctx, key)
			if err != nil {
				return // ctx has ended
			}
			closed += n
			if closed-closedAtPause >= evictBatchSize {
				closedAtPause = closed
				sleep.For(ctx, evictPause)
			}
		}
		if closed > 0 {
			g.topology.log.Info("closed subscribers because their keys belong to comet processes of gopush-cluster", "subscribers", closed)
		}
	}
}

// Subscribe is like Keys.Subscribe. The key may have moved to a comet process of gopush-cluster
// since the caller called StartReceiving. In that case Subscribe still succeeds, and the key's
// subscribers are then disconnected in the background.
func (g *Gateway) Subscribe(sink channel.SinkID, key string, spare uint32) (ch *channel.Channel, ref uint32, startID int64, err error) {
	ch, ref, startID, err = g.Keys.Subscribe(sink, key, spare)
	if err == nil && g.topology.view.Load().belongsToComet(key) {
		sleep.Signal(g.cometKeysChanged)
	}
	return ch, ref, startID, err
}
