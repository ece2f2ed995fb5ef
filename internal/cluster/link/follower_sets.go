package link

import (
	"slices"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// followerSet is the set of links that follow one key or pattern, which means that their peers have
// requested its messages.
type followerSet struct {
	name    string           // the key or pattern; "" if the follower set is not in use
	channel *channel.Channel // the channel of the key or pattern; nil if not known yet
	members []member
	work    *setWork // running and queued operations; nil if the follower set is idle
	pattern bool
}

// member is a link in a follower set.
type member struct {
	link  uint32 // index in sink.byIndex
	count uint32 // number of subscribers on the peer
}

// follows reports whether ch is the channel of the follower set's key or pattern. It compares the
// names while the first link is still subscribing, because the channel is not known until then.
func (g *followerSet) follows(ch *channel.Channel) bool {
	if g.channel != nil {
		return g.channel == ch
	}
	return g.name == ch.Key() && g.pattern == ch.IsPattern()
}

func (g *followerSet) target() followTarget { return followTarget{g.name, g.pattern} }

// isBuffering reports whether a request to follow is in progress, for which messages must be kept.
func (g *followerSet) isBuffering() bool { return g.work != nil && g.work.pendingLink != nil }

// find returns the position of a link among the members, or -1.
func (g *followerSet) find(link int) int {
	for i := range g.members {
		if int(g.members[i].link) == link {
			return i
		}
	}
	return -1
}

// remove removes the member at position i, and moves the last member there.
func (g *followerSet) remove(i int) {
	last := len(g.members) - 1
	g.members[i] = g.members[last]
	g.members = g.members[:last]
	if last == 0 {
		g.members = nil
	}
}

// totalSubscribers returns the total number of subscribers of all members.
func (g *followerSet) totalSubscribers() (sum int) {
	for _, m := range g.members {
		sum += int(m.count)
	}
	return sum
}

// setsPerSlab is the number of follower sets in one allocation. The sets never move in memory.
const setsPerSlab = 1024

// followerSets allocates follower sets and numbers them, starting at 1. The number of a set is
// called its ref. The channel passes it to sink.Post with each message, so that Post finds the set
// without looking up the key.
type followerSets struct {
	slabs [][]followerSet
	free  []uint32 // the numbers of released sets
	next  uint32   // the lowest number that was never used; 0 before the first call of alloc
}

// end returns a number above those of all follower sets.
func (s *followerSets) end() uint32 { return max(s.next, 1) }

// at returns the follower set with the number ref, or nil if it is not in use.
func (s *followerSets) at(ref uint32) *followerSet {
	if ref == 0 || ref >= s.next {
		return nil
	}
	if g := &s.slabs[ref/setsPerSlab][ref%setsPerSlab]; g.name != "" {
		return g
	}
	return nil
}

// alloc allocates a follower set and returns it with its number.
func (s *followerSets) alloc() (uint32, *followerSet) {
	if n := len(s.free); n > 0 {
		ref := s.free[n-1]
		s.free = s.free[:n-1]
		return ref, &s.slabs[ref/setsPerSlab][ref%setsPerSlab]
	}
	s.next = max(s.next, 1)
	ref := s.next
	s.next++
	if int(ref/setsPerSlab) == len(s.slabs) {
		s.slabs = append(s.slabs, make([]followerSet, setsPerSlab))
	}
	return ref, &s.slabs[ref/setsPerSlab][ref%setsPerSlab]
}

// release frees a follower set.
func (s *followerSets) release(ref uint32) {
	s.slabs[ref/setsPerSlab][ref%setsPerSlab] = followerSet{}
	s.free = append(s.free, ref)
}

// setWork holds the operations, such as adding or removing a link, that are running or queued for a
// follower set. They run one at a time.
type setWork struct {
	queue       []op
	pendingLink *acceptedConn // link whose FOLLOW request is in progress, or nil
	// messages emitted while the FOLLOW request of pendingLink is processed
	buffered []*message.Message
	bytes    int // total payload bytes of the buffered messages
	// lost is true if the buffer overflowed (see maxBuffered), or if this node stopped
	// owning the key. The peer must then repeat its request.
	lost bool
}

// maxBuffered limits the number of messages that are buffered for a peer while its request to
// follow a key or pattern is being processed. If the limit is exceeded, the peer must repeat the
// request.
const maxBuffered = 4096

// buffer keeps the message m until the FOLLOW request of w.pendingLink is confirmed, so that m can
// be sent after the confirmation. If the buffer would exceed maxBuffered messages or a quarter of the
// link's queue, it discards all messages and sets w.lost.
func (w *setWork) buffer(m *message.Message, maxQueueBytes int) {
	w.bytes += m.Size()
	if len(w.buffered) == maxBuffered || w.bytes > maxQueueBytes/4 {
		w.lost, w.buffered = true, nil
	}
	if !w.lost {
		w.buffered = append(w.buffered, m)
	}
}

// startBuffering starts to buffer emitted messages for the given link, whose request for messages
// is being processed.
func (w *setWork) startBuffering(a *acceptedConn) {
	*w = setWork{queue: w.queue, pendingLink: a}
}

// stopBuffering stops buffering messages. It returns the messages emitted since the call to
// startBuffering, and reports whether any were lost.
func (w *setWork) stopBuffering() (buffered []*message.Message, lost bool) {
	buffered, lost = w.buffered, w.lost
	*w = setWork{queue: w.queue}
	return slices.Clip(buffered), lost
}
