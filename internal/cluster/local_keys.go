package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"gopush/internal/channel"
	"gopush/internal/cluster/link"
	"gopush/internal/message"
)

// localKeys implements link.Keys. It handles the requests of other nodes locally and never forwards
// them.
type localKeys struct {
	*channel.Hub
	cluster     *Cluster
	reachErrors reachErrors
}

// Attach implements link.Keys. It also tells Keys which sink represents the links.
func (o *localKeys) Attach(s channel.Sink) channel.SinkID {
	o.cluster.Keys.linkSink = o.Hub.Attach(s)
	return o.cluster.Keys.linkSink
}

// Start implements link.Keys. It rejects forwarded pushes while this node is not admitted to the
// cluster, because this node might store the messages where the other nodes cannot find them.
func (o *localKeys) Start(from channel.SinkID, pushes []message.Push, done func([]message.Result)) ([]message.Result, channel.SinkSet) {
	if !o.cluster.acceptsForwarded.Load() {
		return failedResults(len(pushes), fmt.Errorf("%w: node %s is not admitted to the cluster", errNoNodes, o.cluster.name)), 0
	}
	return o.Hub.Start(from, pushes, done)
}

// reachTimeout is how long CheckReachable tries to reach another node.
const reachTimeout = 2 * time.Second

// CheckReachable implements link.Keys. It dials a statically listed node at its addresses in the
// list, and any other node at the addresses in its Hello.
func (o *localKeys) CheckReachable(ctx context.Context, h link.Hello) error {
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	err := o.cluster.links.CheckReachable(ctx, h, o.cluster.list.addresses(h.Name, h.Admin))
	if isNew := o.reachErrors.record(h.Name, err); isNew {
		o.cluster.log.Warn("cannot reach a joining node; check its advertise_admin", "node", h.Name, "err", err)
	}
	return err
}

// maxReachErrors limits reachErrors. At the limit, the errors are forgotten, and are logged again if
// they recur.
const maxReachErrors = 256

// reachErrors remembers the last error in reaching each node that wants to join.
type reachErrors struct {
	mu     sync.Mutex
	byName map[string]string
}

// record remembers err, which may be nil, and reports whether it is an error that differs from the
// named node's last one.
func (r *reachErrors) record(name string, err error) (isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.byName[name]
	delete(r.byName, name)
	if r.byName == nil || len(r.byName) >= maxReachErrors {
		r.byName = map[string]string{}
	}
	if err != nil {
		r.byName[name] = err.Error()
	}
	return err != nil && err.Error() != before
}

// Inquire implements link.Keys.
func (o *localKeys) Inquire(ctx context.Context, topic, query string) ([]string, error) {
	return o.cluster.peers.answer(ctx, topic, query)
}

// FeedClient implements link.Keys.
func (o *localKeys) FeedClient(ctx context.Context, session, commands []byte) bool {
	feed := o.cluster.cfg.FeedClient
	return feed != nil && feed(ctx, session, commands)
}

// SubscribePattern implements link.Keys.
func (o *localKeys) SubscribePattern(sink channel.SinkID, pattern string, spare uint32) (c *channel.Channel, ref uint32, err error) {
	return o.SubscribeNodePattern(sink, pattern, spare)
}

// UnsubscribePattern implements link.Keys.
func (o *localKeys) UnsubscribePattern(sink channel.SinkID, c *channel.Channel) {
	o.UnsubscribeNodePattern(sink, c)
}

// ReadStored implements link.Keys.
func (o *localKeys) ReadStored(keys []string) {
	for _, key := range keys {
		o.Hub.Resync(key)
	}
}

// Revoked implements link.Keys.
func (o *localKeys) Revoked(key string, tags []uint64) {
	if o.cluster.cfg.OnRevoked != nil {
		o.cluster.cfg.OnRevoked(key, tags)
	}
}

// LocalSubscribed implements link.Keys.
func (o *localKeys) LocalSubscribed(pattern string, limit int) []string {
	return o.Hub.Subscribed(pattern, limit)
}

// Stats implements link.Keys.
func (o *localKeys) Stats() (s link.NodeStats) {
	if o.cluster.cfg.Stats != nil {
		s = o.cluster.cfg.Stats()
	}
	s.Relays = o.cluster.Stats.Relays.Load()
	return s
}
