package cluster

import (
	"cmp"
	"context"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// Receiving reports whether this node already receives every new message of key, whichever node it
// is pushed on. If so, a connection may subscribe immediately. Otherwise, call StartReceiving
// first.
func (c *Cluster) Receiving(key string) bool {
	v := c.view.Load()
	if v.owns(key) {
		return c.hub.HasPosition(key)
	}
	if c.cfg.DisableRelay {
		return false
	}
	s := c.relays.shard(key)
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.keys[key]
	if r == nil || !r.live || r.owner != v.owner(key) {
		return false
	}
	if !r.idleSince.IsZero() {
		r.idleSince = time.Now() // keep the relay until the connection has subscribed
	}
	return true
}

// StartReceiving makes this node start receiving the new messages of key. It may block until ctx
// ends. It returns a *message.WrongNode if another node owns key and relaying is off. After any
// other error, the caller may still subscribe. However, until Receiving returns true, stored
// messages then arrive late and unstored ones are lost.
func (c *Cluster) StartReceiving(ctx context.Context, key string) error {
	if c.Owns(key) {
		return c.hub.Load(ctx, key)
	}
	if c.cfg.DisableRelay {
		return c.wrongNodeError(key)
	}
	if ready := c.ensureRelay(key); ready != nil {
		select {
		case <-ready:
		case <-ctx.Done():
			// The key's owner has not confirmed in time that it sends the key's messages. Load the
			// ID of the last stored message, so that a subscription can start there. All future
			// messages have higher IDs, no matter when the owner starts to send them.
			loadCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.StoreTimeout)
			defer cancel()
			return cmp.Or(c.hub.Load(loadCtx, key), ctx.Err())
		}
	}
	return c.hub.Load(ctx, key)
}

// wrongNodeError returns an error that names the gopush node that owns key. It never names a comet
// process of gopush-cluster, because those do not support all protocols.
func (c *Cluster) wrongNodeError(key string) error {
	v := c.view.Load()
	owner, ok := findNode(v.peers, v.owner(key))
	if !ok {
		return errNoNodes
	}
	return &message.WrongNode{Key: key, TCP: firstAddr(owner.TCP), Admin: firstAddr(owner.Admin)}
}

func firstAddr(addrs []string) string {
	if len(addrs) == 0 {
		return ""
	}
	return addrs[0]
}

// Subscribe calls channel.Hub.Subscribe. If another node owns key, Subscribe also asks that node
// for the key's messages.
func (c *Cluster) Subscribe(sink channel.SinkID, key string, spare uint32) (ch *channel.Channel, ref uint32, startID int64, err error) {
	ch, ref, startID, err = c.hub.Subscribe(sink, key, spare)
	if err == nil && !c.Owns(key) {
		c.ensureRelay(key)
	}
	return ch, ref, startID, err
}

// Unsubscribe calls channel.Hub.Unsubscribe and updates the key's relay.
func (c *Cluster) Unsubscribe(sink channel.SinkID, ch *channel.Channel) {
	c.hub.Unsubscribe(sink, ch)
	c.updateRelay(ch.Key())
}

// Follow calls channel.Hub.Follow. If another node owns key, Follow also asks that node for the
// key's messages.
func (c *Cluster) Follow(sink channel.SinkID, key string, spare uint32) (ch *channel.Channel, ref uint32, last int64, known bool, err error) {
	ch, ref, last, known, err = c.hub.Follow(sink, key, spare)
	if err == nil && !c.Owns(key) {
		c.ensureRelay(key)
	}
	return ch, ref, last, known, err
}

// Unfollow calls channel.Hub.Unfollow and updates the key's relay.
func (c *Cluster) Unfollow(sink channel.SinkID, ch *channel.Channel) {
	c.hub.Unfollow(sink, ch)
	c.updateRelay(ch.Key())
}

// updateRelay updates the relay of key after a local subscriber or blocking read of the key has
// ended.
func (c *Cluster) updateRelay(key string) {
	if !c.Owns(key) {
		c.ensureRelay(key)
	}
}

// Resume calls channel.Hub.Resume.
func (c *Cluster) Resume(ctx context.Context, key string, id int64, first bool) (channel.Page, error) {
	return c.hub.Resume(ctx, key, id, first)
}

// Attach calls channel.Hub.Attach.
func (c *Cluster) Attach(s channel.Sink) channel.SinkID { return c.hub.Attach(s) }

// Flush calls channel.Hub.Flush.
func (c *Cluster) Flush(posted channel.SinkSet) { c.hub.Flush(posted) }

// IsFull calls channel.Hub.IsFull.
func (c *Cluster) IsFull() bool { return c.hub.IsFull() }

// AwaitRoom calls channel.Hub.AwaitRoom.
func (c *Cluster) AwaitRoom() { c.hub.AwaitRoom() }
