package cluster

import (
	"time"

	"gopush/internal/cluster/link"
)

// The methods in this file keep the relays up to date with the events of the links.

// Followed handles the named node's confirmation that it sends the messages of key. lastEmitted is
// the ID of the last message that the node had emitted for key. The node will send all messages
// with a higher ID.
func (rs *relays) Followed(name, key string, lastEmitted int64) {
	rs.withRelay(name, key, func(r *relay) {
		r.live = true
		rs.hub.BeginFeed(key, lastEmitted)
		if r.wasDropped {
			// The owner may have found a message that it could not send in order. The ID of such a
			// message is below lastEmitted, so BeginFeed cannot notice it.
			r.wasDropped = false
			rs.hub.Resync(key)
		}

		r.wakeWaiters()
		if l := rs.view.Load().links[name]; l != nil {
			// The owner counts no subscribers for a new follow until this node sends a count.
			if subscribers, _ := rs.hub.CountListeners(key); subscribers > 0 {
				l.SetSubscriberCount(key, subscribers)
			}
		}
	})
}

// Dropped requests the messages of key again after the named node has stopped sending them.
func (rs *relays) Dropped(name, key string) {
	rs.withRelay(name, key, func(r *relay) {
		r.wasDropped = true
		rs.followAgain(r, key, rs.view.Load().links[name])
	})
}

// Refused handles the named node's refusal to send the messages of key, and schedules a retry.
func (rs *relays) Refused(name, key string, err error) {
	rs.log.Warn("a key is not relayed", "key", key, "owner", name, "err", err)
	rs.stats.Refused.Add(1)
	rs.withRelay(name, key, func(r *relay) {
		r.live = false
		r.wakeWaiters()
		time.AfterFunc(followRetryDelay, func() { rs.Dropped(name, key) })
	})
}

// refollowAll repeats the request for messages for every relayed key that the peer of l owns. It is
// called when the link has come up.
func (rs *relays) refollowAll(l *link.Link) {
	name := l.Name()
	rs.each(func(_ *relayShard, key string, r *relay) {
		if r.owner == name {
			rs.followAgain(r, key, l)
		}
	})
}

// markDown records that the named node no longer sends the messages of any relayed key. It is
// called when the link to that node goes down.
func (rs *relays) markDown(name string) {
	rs.each(func(_ *relayShard, _ string, r *relay) {
		if r.owner == name {
			r.live = false
			r.wakeWaiters()
		}
	})
}

// followAgain is like sendFollow, for an owner that has been asked before.
func (rs *relays) followAgain(r *relay, key string, l *link.Link) {
	rs.stats.Refollowed.Add(1)
	rs.sendFollow(r, key, l)
}
