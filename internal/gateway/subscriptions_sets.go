package gateway

import (
	"time"

	"gopush/internal/channel"
	"gopush/internal/gateway/slab"
)

// group is a subscriber set: the connections of one loop that subscribe to one channel.
type group struct {
	channel *channel.Channel // nil if the group is unused
	one     uint32           // index of the only connection if group.many is nil; 0 if empty
	many    *members         // all connections, when there are several
	walk    *walk            // the fan-out pass; nil if no messages are pending
}

// members holds the connections of a subscriber set that has more than one.
type members struct {
	slab.Set
	// rested is the earliest start of the subscriber set's next fan-out pass. It is stored here
	// because sets with a single subscriber do not need it.
	rested time.Time
}

func (g *group) empty() bool { return g.one == 0 && g.many == nil }

// next returns the lowest connection index in g that is not below the index "from". It returns 0 if
// there is no such index or g is nil.
func (g *group) next(from uint32) uint32 {
	switch {
	case g == nil:
		return 0
	case g.many != nil:
		return g.many.Next(from)
	case g.one >= from:
		return g.one
	}
	return 0
}

// join adds a connection to the group.
func (g *group) join(index uint32) {
	switch {
	case g.many != nil:
		g.many.Add(index)
	case g.one != 0:
		g.many = new(members)
		g.many.Add(g.one)
		g.many.Add(index)
		g.one = 0
	default:
		g.one = index
	}
}

// leave removes a connection from the group.
func (g *group) leave(index uint32) {
	if g.many == nil {
		g.one = 0
		return
	}
	if g.many.Remove(index); g.many.Len() == 1 {
		g.one, g.many = g.many.Next(1), nil
	}
}

// FindSet returns the subscriber set with index ref if that set still belongs to the channel c. It
// returns nil if all subscribers have left.
func (ss *subscriptions) FindSet(c *channel.Channel, ref uint32) *group {
	if g := ss.sets.Find(ref); g != nil && g.channel == c {
		return g
	}
	return nil
}

// FreeSet frees the subscriber set g, which has index ref. The loop always keeps one index,
// ss.reserved, reserved for its next set. Of ref and ss.reserved, FreeSet keeps the lower one, so that
// the reservation does not keep a high chunk of the slab allocated.
func (ss *subscriptions) FreeSet(ref uint32, g *group) {
	*g = group{}
	ss.sets.Free(max(ref, ss.reserved))
	ss.reserved = min(ref, ss.reserved)
}

// enterSet adds c to the subscriber set with the index ref, which the channel.Hub returned. If c is
// the loop's first subscriber of the channel, that index is the reserved one, ss.reserved, and enter
// reserves another.
func (ss *subscriptions) enterSet(c *conn, ch *channel.Channel, ref uint32) {
	g := ss.sets.At(ref)
	if ref == ss.reserved {
		g.channel = ch
		ss.reserved = ss.sets.Alloc()
	}
	g.join(c.index)
}

// leaveSet removes c from the subscriber set ref.
func (ss *subscriptions) leaveSet(l *loop, c *conn, ref uint32) {
	l.fanout.DiscardLatest(l, c, ref, false)
	if r := c.resumeOf(ref); r != nil {
		c.aux.takeResume(r)
		l.memory.Update(c)
	}
	g := ss.sets.At(ref)
	if g.leave(c.index); !g.empty() {
		return
	}
	if g.channel = nil; g.walk == nil {
		ss.FreeSet(ref, g)
	}
}
