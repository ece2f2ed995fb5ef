package link

import (
	"context"
	"fmt"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// A follower set lists the links whose peers follow one key or pattern. These links are its
// members. All links share one sink, which subscribes to the set's channel exactly once for each
// member:
//
//	channel ─ Post, once per message ─> sink ─> follower set ─> the queue of each member
//
// This file has the operations that add, count and remove members. They take sink.mu only around
// their changes, because the hub must not be called with that lock held. Only one of them runs for
// a set at a time (see sink.perform). While the lock is free, other goroutines can thus only post
// messages, or remove a link, for example because its queue is full.

// follow handles a peer's request for the messages of a key or pattern. The peer must get the
// confirmation before any message. But the channel posts messages as soon as the sink has
// subscribed, even before that call returns, so they wait in a buffer:
//
//	beginFollow        subscribe                     completeFollow
//	opens the buffer   returns lastEmitted = 7,      sends "followed 7", then 8 and 9,
//	                   while 8 and 9 are buffered    and makes the link a member
func (s *sink) follow(ctx context.Context, set *followerSet, o op) {
	request, isOpen := s.beginFollow(set, o.link)
	if !isOpen {
		return
	}

	sub, err := s.subscribe(ctx, set, o.peerEmitted)
	if err != nil {
		s.abortFollow(set)
		o.link.replyToFollow(set.target(), 0, err)
		return
	}

	if isNewMember := s.completeFollow(set, request, sub); !isNewMember {
		s.unsubscribe(sub.channel) // Only a new member needs a further subscription.
	}
}

// followRequest is a request to follow that is in progress.
type followRequest struct {
	link *acceptedConn
	// wasMember means that the peer repeats its request. A member gets the posted messages
	// directly, and needs nothing from the buffer.
	wasMember bool
}

// beginFollow starts to buffer the messages of the set, unless the link has closed.
func (s *sink) beginFollow(set *followerSet, a *acceptedConn) (request followRequest, isOpen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.closed {
		return followRequest{}, false
	}
	if len(set.members) == 0 {
		// Without a subscription, the hub may have deleted the channel and created a new one.
		set.channel = nil
	}
	set.work.buffer.open()
	return followRequest{link: a, wasMember: set.has(a)}, true
}

// abortFollow discards the messages that were buffered for a request that has failed.
func (s *sink) abortFollow(set *followerSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	set.work.buffer.close()
}

// completeFollow answers a request after the sink has subscribed, and reports whether it has added
// the link to the set. The first row that fits applies:
//
//	Since beginFollow                 The peer gets
//	the link has closed               nothing
//	the link has left the set         "dropped", from whoever has removed it
//	the buffer has lost messages      "dropped", and must repeat its request
//	the link has stayed in the set    the confirmation
//	otherwise, it becomes a member    the confirmation, and then the buffered messages
func (s *sink) completeFollow(set *followerSet, request followRequest, sub subscription) (isNewMember bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := request.link
	buffered, isLost := set.work.buffer.close()
	wasDropped := request.wasMember && !set.has(a)
	if a.closed || wasDropped {
		return false
	}

	set.channel = sub.channel
	if isLost {
		s.links.Stats.Dropped.Add(1)
		a.queueDropNotice(set.target())
		return false
	}
	a.replyToFollow(set.target(), sub.lastEmitted, nil)
	if request.wasMember {
		return false
	}

	set.members = append(set.members, member{link: uint32(a.index)})
	s.sendBuffered(a, set, buffered, sub.lastEmitted)
	return true
}

// sendBuffered queues the buffered messages for a new member. For a key, it skips those up to
// lastEmitted, which the peer reads from the store. The caller must hold s.mu.
func (s *sink) sendBuffered(a *acceptedConn, set *followerSet, buffered []*message.Message, lastEmitted int64) {
	for _, m := range buffered {
		if set.pattern || m.ID > lastEmitted {
			s.head = appendMessageHead(s.head[:0], set, m)
			s.queueMessage(a, s.head, m)
		}
	}
}

// subscription is a subscription of the sink to a channel.
type subscription struct {
	channel     *channel.Channel
	lastEmitted int64 // all messages above this ID will be posted; 0 for a pattern
}

// subscribe subscribes the sink to the key or pattern of the set.
func (s *sink) subscribe(ctx context.Context, set *followerSet, peerEmitted int64) (sub subscription, err error) {
	keys := s.links.cfg.Keys
	var postedRef uint32 // the ref that the channel will pass to sink.Post
	if set.pattern {
		sub.channel, postedRef, err = keys.SubscribePattern(s.id, set.name, set.ref)
	} else {
		ctx, cancel := context.WithTimeout(ctx, s.links.cfg.StoreTimeout)
		defer cancel()
		sub.channel, postedRef, sub.lastEmitted, err = keys.SubscribeNode(ctx, s.id, set.name, peerEmitted, set.ref)
	}
	if err != nil {
		return subscription{}, err
	}

	// A channel takes the offered ref unless it already has one for this sink. With another ref
	// than that of the set, Post would not find the set.
	if postedRef != set.ref {
		s.unsubscribe(sub.channel)
		return subscription{}, fmt.Errorf("the channel of %q has the name %d, not %d", set.name, postedRef, set.ref)
	}
	return sub, nil
}

// unsubscribe undoes one call of subscribe.
func (s *sink) unsubscribe(ch *channel.Channel) {
	if ch.IsPattern() {
		s.links.cfg.Keys.UnsubscribePattern(s.id, ch)
	} else {
		s.links.cfg.Keys.UnsubscribeNode(s.id, ch)
	}
}

// unfollow removes a link from a follower set.
func (s *sink) unfollow(set *followerSet, a *acceptedConn) {
	s.mu.Lock()
	i := set.find(a)
	if i < 0 || a.closed { // sink.remove takes care of a closed link, whose index may be reused.
		s.mu.Unlock()
		return
	}
	left, ch := set.remove(i), set.channel
	s.mu.Unlock()
	s.release(set, ch, left.subscribers)
}

// release cleans up after a member with the given number of subscribers has left the follower set.
func (s *sink) release(set *followerSet, ch *channel.Channel, subscribers uint32) {
	if subscribers > 0 {
		s.updateRemoteCount(set, ch)
	}
	s.unsubscribe(ch)
}

// setCount records how many subscribers the peer of o.link has, if that link is a member.
func (s *sink) setCount(set *followerSet, o op) {
	s.mu.Lock()
	i := set.find(o.link)
	if i < 0 {
		s.mu.Unlock()
		return
	}
	set.members[i].subscribers = o.subscribers
	ch := set.channel
	s.mu.Unlock()
	s.updateRemoteCount(set, ch)
}

// updateRemoteCount tells the channel how many subscribers all members have together.
func (s *sink) updateRemoteCount(set *followerSet, ch *channel.Channel) {
	s.mu.Lock()
	n := set.totalSubscribers()
	s.mu.Unlock()
	s.links.cfg.Keys.SetRemoteSubscribers(s.id, ch, n)
}
