package cluster

import (
	"cmp"
	"context"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// Receiving reports whether this node already receives every new message of key, whichever node it
// is pushed on. If so, a connection may subscribe immediately. Otherwise, call StartReceiving
// first. A result of true keeps an idle relay alive until the connection has subscribed.
func (k *Keys) Receiving(key string) bool {
	v := k.topology.view.Load()
	if v.owns(key) {
		return k.Hub.HasPosition(key)
	}
	return !k.disableRelay && k.relays.renewIfLive(v.owner(key), key)
}

// StartReceiving makes this node start receiving the new messages of key. It may block until ctx
// ends. It returns a *message.WrongNode if another node owns key and relaying is off. After any
// other error, the caller may still subscribe. However, until Receiving returns true, stored
// messages then arrive late and unstored ones are lost.
func (k *Keys) StartReceiving(ctx context.Context, key string) error {
	if k.topology.Owns(key) {
		return k.Hub.Load(ctx, key)
	}
	if k.disableRelay {
		return k.wrongNodeError(key)
	}
	if ready := k.relays.ensure(key); ready != nil {
		select {
		case <-ready:
		case <-ctx.Done():
			// The key's owner has not confirmed in time that it sends the key's messages. Load the
			// ID of the last stored message, so that a subscription can start there. All future
			// messages have higher IDs, no matter when the owner starts to send them.
			loadCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), k.topology.storeTimeout)
			defer cancel()
			return cmp.Or(k.Hub.Load(loadCtx, key), ctx.Err())
		}
	}
	return k.Hub.Load(ctx, key)
}

// wrongNodeError returns an error that names the gopush node that owns key. It never names a comet
// process of gopush-cluster, because those do not support all protocols.
func (k *Keys) wrongNodeError(key string) error {
	v := k.topology.view.Load()
	owner, ok := findNode(v.peers, v.owner(key))
	if !ok {
		return errNoNodes
	}
	return redirect(key, owner)
}

// redirect returns the error that sends a subscriber of key to the node n.
func redirect(key string, n Node) error {
	return &message.WrongNode{Key: key, TCP: firstAddr(n.TCP), Admin: firstAddr(n.Admin)}
}

func firstAddr(addrs []string) string {
	if len(addrs) == 0 {
		return ""
	}
	return addrs[0]
}

// Subscribe calls channel.Hub.Subscribe. If another node owns key, Subscribe also asks that node
// for the key's messages.
func (k *Keys) Subscribe(sink channel.SinkID, key string, spare uint32) (ch *channel.Channel, ref uint32, startID int64, err error) {
	ch, ref, startID, err = k.Hub.Subscribe(sink, key, spare)
	if err == nil {
		k.relays.update(key)
	}
	return ch, ref, startID, err
}

// Unsubscribe calls channel.Hub.Unsubscribe and updates the key's relay.
func (k *Keys) Unsubscribe(sink channel.SinkID, ch *channel.Channel) {
	k.Hub.Unsubscribe(sink, ch)
	k.relays.update(ch.Key())
}

// Follow calls channel.Hub.Follow. If another node owns key, Follow also asks that node for the
// key's messages.
func (k *Keys) Follow(sink channel.SinkID, key string, spare uint32) (ch *channel.Channel, ref uint32, last int64, known bool, err error) {
	ch, ref, last, known, err = k.Hub.Follow(sink, key, spare)
	if err == nil {
		k.relays.update(key)
	}
	return ch, ref, last, known, err
}

// Unfollow calls channel.Hub.Unfollow and updates the key's relay.
func (k *Keys) Unfollow(sink channel.SinkID, ch *channel.Channel) {
	k.Hub.Unfollow(sink, ch)
	k.relays.update(ch.Key())
}

// SubscribePattern calls channel.Hub.SubscribePattern, and asks all other nodes to send the
// messages that match the pattern.
func (k *Keys) SubscribePattern(sink channel.SinkID, pattern string, spare uint32) (ch *channel.Channel, ref uint32, err error) {
	ch, ref, err = k.Hub.SubscribePattern(sink, pattern, spare)
	if err == nil {
		k.patterns.add(pattern)
	}
	return ch, ref, err
}

// UnsubscribePattern calls channel.Hub.UnsubscribePattern. After the last subscriber has left, it
// tells all other nodes to stop sending the messages that match the pattern.
func (k *Keys) UnsubscribePattern(sink channel.SinkID, ch *channel.Channel) {
	pattern := ch.Key()
	k.Hub.UnsubscribePattern(sink, ch)
	k.patterns.remove(pattern)
}
