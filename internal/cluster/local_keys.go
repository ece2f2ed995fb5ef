package cluster

import (
	"context"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// localKeys implements link.Keys. It handles the requests of other nodes locally and never forwards
// them.
type localKeys struct {
	*channel.Hub
	cluster *Cluster
}

// Attach implements link.Keys.
func (o localKeys) Attach(s channel.Sink) channel.SinkID {
	o.cluster.sink = o.Hub.Attach(s)
	return o.cluster.sink
}

// Start implements link.Keys. It rejects forwarded pushes while this node is not admitted to the
// cluster, because this node might store the messages where the other nodes cannot find them.
func (o localKeys) Start(from channel.SinkID, pushes []message.Push, done func([]message.Receipt)) ([]message.Receipt, channel.SinkSet) {
	if o.cluster.rejectsForwarded.Load() {
		return failedReceipts(len(pushes), o.cluster.notAdmittedError()), 0
	}
	return o.Hub.Start(from, pushes, done)
}

// reachTimeout is how long CheckReachable tries to reach another node.
const reachTimeout = 2 * time.Second

// CheckReachable implements link.Keys. It dials a statically listed node at its addresses in the
// list, and any other node at the addresses in its Hello.
func (o localKeys) CheckReachable(ctx context.Context, h link.Hello) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	c, addrs := o.cluster, h.Admin
	if p, ok := c.cfg.Registry.(StaticRegistry); ok {
		for _, n := range p.ListedNodes() {
			if n.Name == h.Name {
				addrs = n.Admin
			}
		}
	}
	err := c.links.CheckReachable(ctx, h, addrs)
	c.logReachError(h.Name, err)
	return err
}

// FeedClient implements link.Keys.
func (o localKeys) FeedClient(ctx context.Context, session, commands []byte) bool {
	feed := o.cluster.cfg.FeedClient
	return feed != nil && feed(ctx, session, commands)
}

// SubscribePattern implements link.Keys.
func (o localKeys) SubscribePattern(sink channel.SinkID, pattern string, spare uint32) (c *channel.Channel, ref uint32, err error) {
	return o.SubscribeNodePattern(sink, pattern, spare)
}

// UnsubscribePattern implements link.Keys.
func (o localKeys) UnsubscribePattern(sink channel.SinkID, c *channel.Channel) {
	o.UnsubscribeNodePattern(sink, c)
}

// ReadStored implements link.Keys.
func (o localKeys) ReadStored(keys []string) {
	for _, key := range keys {
		o.Hub.Resync(key)
	}
}

// Revoked implements link.Keys.
func (o localKeys) Revoked(key string, tags []uint64) {
	if o.cluster.cfg.OnRevoked != nil {
		o.cluster.cfg.OnRevoked(key, tags)
	}
}

// LocalSubscribed implements link.Keys.
func (o localKeys) LocalSubscribed(pattern string, limit int) []string {
	return o.Hub.Subscribed(pattern, limit)
}

// Stats implements link.Keys.
func (o localKeys) Stats() link.NodeStats { return o.cluster.nodeStats() }

func (c *Cluster) nodeStats() link.NodeStats {
	var s link.NodeStats
	if c.cfg.Stats != nil {
		s = c.cfg.Stats()
	}
	s.Relays = c.Stats.Relays.Load()
	return s
}
