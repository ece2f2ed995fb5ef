package cluster

import (
	"context"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// own implements link.Keys. It handles the requests of other nodes locally and never forwards them.
type own struct {
	*channel.Hub
	cluster *Cluster
}

// Attach implements link.Keys.
func (o own) Attach(s channel.Sink) channel.SinkID {
	o.cluster.sink = o.Hub.Attach(s)
	return o.cluster.sink
}

// Start implements link.Keys. It rejects forwarded pushes while this node is not admitted to the
// cluster, because this node might store the messages where the other nodes cannot find them.
func (o own) Start(from channel.SinkID, pushes []message.Push, done func([]message.Receipt)) ([]message.Receipt, channel.SinkSet) {
	if o.cluster.held.Load() {
		return failed(len(pushes), o.cluster.errHeld()), 0
	}
	return o.Hub.Start(from, pushes, done)
}

// reachTime limits the check whether another node is reachable.
const reachTime = 2 * time.Second

// Reach implements link.Keys. It dials a statically listed node at its addresses in the list, and
// any other node at the addresses in its Hello.
func (o own) Reach(ctx context.Context, h link.Hello) error {
	ctx, cancel := context.WithTimeout(ctx, reachTime)
	defer cancel()
	c, addrs := o.cluster, h.Admin
	if p, ok := c.cfg.Registry.(Pulse); ok {
		for _, n := range p.Listed() {
			if n.Name == h.Name {
				addrs = n.Admin
			}
		}
	}
	err := c.links.Reach(ctx, h, addrs)
	c.logUnreached(h.Name, err)
	return err
}

// FeedClient implements link.Keys.
func (o own) FeedClient(ctx context.Context, session, commands []byte) bool {
	feed := o.cluster.cfg.FeedClient
	return feed != nil && feed(ctx, session, commands)
}

// SubscribePattern implements link.Keys.
func (o own) SubscribePattern(sink channel.SinkID, pattern string, spare uint32) (c *channel.Channel, ref uint32, err error) {
	return o.FollowPatternFor(sink, pattern, spare)
}

// UnsubscribePattern implements link.Keys.
func (o own) UnsubscribePattern(sink channel.SinkID, c *channel.Channel) {
	o.UnfollowPatternFor(sink, c)
}

// Look implements link.Keys.
func (o own) Look(keys []string) {
	for _, key := range keys {
		o.Hub.Look(key)
	}
}

// Revoked implements link.Keys.
func (o own) Revoked(key string, tags []uint64) {
	if o.cluster.cfg.Revoked != nil {
		o.cluster.cfg.Revoked(key, tags)
	}
}

// OwnSubscribed implements link.Keys.
func (o own) OwnSubscribed(pattern string, limit int) []string {
	return o.Hub.Subscribed(pattern, limit)
}

// Stats implements link.Keys.
func (o own) Stats() link.NodeStats { return o.cluster.nodeStats() }

func (c *Cluster) nodeStats() link.NodeStats {
	var s link.NodeStats
	if c.cfg.Stats != nil {
		s = c.cfg.Stats()
	}
	s.Relays = c.Stats.Relays.Load()
	return s
}
