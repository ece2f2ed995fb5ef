package link

import (
	"context"
	"fmt"
	"sync"

	"gopush/internal/channel"
)

// maxWorkers limits the number of keys and patterns for which peers' requests, such as FOLLOW, are
// processed at the same time. Subscribing to a key for a peer may have to read the store.
// Concurrent reads are combined into one round trip, so a high limit saves round trips.
const maxWorkers = 512

// op is an operation on a follower set, which holds the links that follow one key or pattern.
type op struct {
	link *acceptedConn
	kind opKind
	// value is the last message ID that the peer has emitted for opFollow, and the number of the
	// peer's subscribers for opCount and opRelease.
	value int64

	channel *channel.Channel // the channel to unsubscribe from; only for opRelease
}

type opKind uint8

const (
	opFollow opKind = iota
	opUnfollow
	opCount
	opRelease // unsubscribes from the channel after a member was removed from the follower set
)

// opOf returns the operation for a command.
func opOf(command string) opKind {
	switch command {
	case "FOLLOW", "PFOLLOW":
		return opFollow
	case "UNFOLLOW", "PUNFOLLOW":
		return opUnfollow
	}
	return opCount
}

// dispatch performs the operation o for the key or pattern f. It does so immediately if the
// operation cannot block and the follower set is idle. Otherwise it queues the operation for a
// worker.
func (s *sink) dispatch(f followTarget, o op) {
	s.mu.Lock()
	ref, g := s.find(f)
	if g == nil {
		needsSet := o.kind == opFollow && !o.link.closed && f.name != ""
		if !needsSet {
			s.mu.Unlock()
			s.discard(f, o)
			return
		}
		ref, g = s.newSet(f)
	}

	isBusy := g.work != nil
	mayBlock := o.kind == opFollow
	if isBusy || mayBlock {
		s.submit(ref, g, o)
		s.mu.Unlock()
		s.jobs.waitForSpace()
		return
	}

	g.work = new(setWork) // Other operations now wait in its queue.
	s.mu.Unlock()
	s.perform(context.Background(), ref, g, o)

	s.mu.Lock()
	defer s.mu.Unlock()
	if len(g.work.queue) > 0 { // Operations have arrived meanwhile, and need a worker.
		s.jobs.put(ref)
	} else {
		s.markIdle(ref, g)
	}
}

// discard ends an operation that gets no follower set. Only a request to follow needs a reply. It
// is discarded either because the key or pattern is empty, or because the link has closed, and then
// nobody reads the reply.
func (s *sink) discard(f followTarget, o op) {
	if o.kind == opFollow {
		o.link.replyToFollow(f, 0, fmt.Errorf("there is no empty key"))
	}
}

func (s *sink) refsFor(f followTarget) map[string]uint32 {
	if f.pattern {
		return s.byPattern
	}
	return s.byKey
}

// find returns the follower set of f and its number, or 0 and nil. The caller must hold s.mu.
func (s *sink) find(f followTarget) (uint32, *followerSet) {
	ref := s.refsFor(f)[f.name]
	return ref, s.sets.at(ref)
}

func (s *sink) newSet(f followTarget) (uint32, *followerSet) {
	ref, g := s.sets.alloc()
	g.name, g.pattern = f.name, f.pattern
	s.refsFor(f)[f.name] = ref
	return ref, g
}

// submit queues o for a worker goroutine. The caller must hold s.mu.
func (s *sink) submit(ref uint32, g *followerSet, o op) {
	idle := g.work == nil
	if idle {
		g.work = new(setWork)
	}
	g.work.queue = append(g.work.queue, o)
	if idle { // Otherwise the goroutine that works on the set will find the operation.
		s.jobs.put(ref)
	}
}

// runWorkers starts a worker for each follower set with queued operations, until the job queue is
// closed.
func (s *sink) runWorkers(ctx context.Context) {
	var workers sync.WaitGroup
	slots := make(chan struct{}, maxWorkers)
	for ref := s.jobs.take(); ref != 0; ref = s.jobs.take() {
		slots <- struct{}{}
		workers.Go(func() {
			s.runQueuedOps(ctx, ref)
			<-slots
		})
	}
	workers.Wait()
}

// runQueuedOps performs all queued operations of a follower set.
func (s *sink) runQueuedOps(ctx context.Context, ref uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.sets.at(ref)
	for len(g.work.queue) > 0 {
		o := g.work.queue[0]
		g.work.queue = g.work.queue[1:]
		s.mu.Unlock()
		s.perform(ctx, ref, g, o)
		s.mu.Lock()
	}
	s.markIdle(ref, g)
}

// markIdle marks a follower set as idle, and frees it if it has no members. The caller must hold
// s.mu.
func (s *sink) markIdle(ref uint32, g *followerSet) {
	g.work = nil
	if len(g.members) == 0 {
		delete(s.refsFor(g.target()), g.name)
		s.sets.release(ref)
	}
}

// perform executes the operation o on the follower set g. The caller must have set g.work to a
// non-nil value, which makes other operations on g wait in a queue. While perform runs, other
// goroutines can only post messages to g or remove links from it.
func (s *sink) perform(ctx context.Context, ref uint32, g *followerSet, o op) {
	switch o.kind {
	case opFollow:
		s.follow(ctx, ref, g, o)
	case opUnfollow:
		s.unfollow(g, o)
	case opCount:
		s.setCount(g, o)
	case opRelease:
		s.release(g, o.channel, o.value)
	}
}

// follow handles a peer's request for the messages of a key or pattern. It subscribes to the
// channel, and adds the peer's link to the follower set. Subscribing may block, so s.mu is released
// meanwhile, and the messages that the channel already posts are buffered.
func (s *sink) follow(ctx context.Context, ref uint32, g *followerSet, o op) {
	f := g.target()
	s.mu.Lock()
	closed := o.link.closed
	wasMember := g.find(o.link.index) >= 0
	g.work.startBuffering(o.link)
	if len(g.members) == 0 {
		// While no link is in the follower set, the sink is not subscribed to the key's channel.
		// The hub may thus have deleted the channel and created a new one, so g.channel may be
		// stale.
		g.channel = nil
	}
	s.mu.Unlock()
	if closed {
		s.abortFollow(g)
		return
	}

	// postedRef is the number that the channel will pass to sink.Post. If it were not the number of
	// this set, Post would not find the set.
	ch, postedRef, lastEmitted, err := s.subscribe(ctx, f, o.value, ref)
	if err == nil && postedRef != ref {
		s.unsubscribe(ch)
		err = fmt.Errorf("the channel of %q has the name %d, not %d", f.name, postedRef, ref)
	}
	if err != nil {
		s.abortFollow(g)
		o.link.replyToFollow(f, 0, err)
		return
	}

	// Each member holds exactly one subscription, so only a new member keeps the one just made.
	isConfirmed := s.completeFollow(g, o.link, ch, lastEmitted, wasMember)
	isNewMember := isConfirmed && !wasMember
	if !isNewMember {
		s.unsubscribe(ch)
	}
}

// abortFollow discards the messages that were buffered for a request to follow that has failed.
func (s *sink) abortFollow(g *followerSet) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g.work.stopBuffering()
}

// subscribe subscribes the sink to the key or pattern f. Keys.SubscribeNode explains the arguments
// and the results.
func (s *sink) subscribe(ctx context.Context, f followTarget, id int64, spare uint32) (ch *channel.Channel, ref uint32, lastEmitted int64, err error) {
	keys := s.links.cfg.Keys
	if f.pattern {
		ch, ref, err = keys.SubscribePattern(s.id, f.name, spare)
		return ch, ref, 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.links.cfg.StoreTimeout)
	defer cancel()
	return keys.SubscribeNode(ctx, s.id, f.name, id, spare)
}

// unsubscribe undoes one call of subscribe.
func (s *sink) unsubscribe(ch *channel.Channel) {
	if ch.IsPattern() {
		s.links.cfg.Keys.UnsubscribePattern(s.id, ch)
	} else {
		s.links.cfg.Keys.UnsubscribeNode(s.id, ch)
	}
}

// completeFollow completes a peer's request for the messages of a key or pattern. It adds the link
// to the follower set, confirms the request, and then sends the messages that were emitted while
// the request was processed. If wasMember is true, the link was already a member, and completeFollow
// only confirms the request.
//
// completeFollow reports whether it has confirmed the request. It returns false if the link has
// broken, or if messages were dropped meanwhile and the peer must repeat the request.
func (s *sink) completeFollow(g *followerSet, a *acceptedConn, ch *channel.Channel, lastEmitted int64, wasMember bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	buffered, lost := g.work.stopBuffering()
	wasDropped := wasMember && g.find(a.index) < 0 // Whoever dropped it also notifies the peer.
	if a.closed || wasDropped {
		return false
	}

	g.channel = ch
	if lost {
		s.links.Stats.Dropped.Add(1)
		a.queueDropNotice(g.target())
		return false
	}
	a.replyToFollow(g.target(), lastEmitted, nil)
	if wasMember {
		// The link was already in the follower set, so it has received the buffered messages
		// directly from sink.Post.
		return true
	}

	g.members = append(g.members, member{link: uint32(a.index)})
	for _, m := range buffered {
		// For a key, the peer reads the messages up to lastEmitted from the store.
		if g.pattern || m.ID > lastEmitted {
			s.frame = appendMessage(s.frame[:0], g, m)
			s.queueMessage(a, m)
		}
	}
	return true
}

// unfollow removes a link from a follower set.
func (s *sink) unfollow(g *followerSet, o op) {
	s.mu.Lock()
	i := g.find(o.link.index)
	if i < 0 || o.link.closed { // sink.remove takes care of a closed link, whose index may be reused.
		s.mu.Unlock()
		return
	}
	n, ch := g.members[i].count, g.channel
	g.remove(i)
	s.mu.Unlock()
	s.release(g, ch, int64(n))
}

// release cleans up after a link has left the follower set. It updates the channel's count of
// remote subscribers, and undoes the subscription that was made for the link.
func (s *sink) release(g *followerSet, ch *channel.Channel, count int64) {
	if count > 0 {
		s.updateRemoteCount(g, ch)
	}
	s.unsubscribe(ch)
}

// setCount records how many subscribers the peer of o.link has for the follower set's key or
// pattern.
func (s *sink) setCount(g *followerSet, o op) {
	s.mu.Lock()
	i := g.find(o.link.index)
	if i >= 0 {
		const maxCount = 1 << 31 // fits member.count, whatever number the peer sends
		g.members[i].count = uint32(min(max(o.value, 0), maxCount))
	}
	ch := g.channel
	s.mu.Unlock()
	if i >= 0 {
		s.updateRemoteCount(g, ch)
	}
}

func (s *sink) updateRemoteCount(g *followerSet, ch *channel.Channel) {
	s.mu.Lock()
	n := g.totalSubscribers()
	s.mu.Unlock()
	s.links.cfg.Keys.SetRemoteSubscribers(s.id, ch, n)
}
