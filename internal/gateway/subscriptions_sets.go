package gateway

import (
	"time"

	"gopush/internal/channel"
	"gopush/internal/gateway/slab"
)

// subscriberSet holds the connections of one loop that subscribe to one channel.
type subscriberSet struct {
	channel *channel.Channel // nil if the set is unused
	only    uint32           // index of the only connection if subscriberSet.many is nil; 0 if empty
	many    *members         // all connections, when there are several
	pass    *fanoutPass      // the fan-out pass; nil if no messages are pending
}

// members holds the connections of a subscriber set that has more than one, or has views.
type members struct {
	slab.Set
	// pausedUntil is the earliest start of the subscriber set's next fan-out pass. It is stored
	// here because sets with a single subscriber do not need it.
	pausedUntil time.Time
	views       *setViews // nil unless some subscribers have a filter or deltas
}

func (set *subscriberSet) isEmpty() bool { return set.only == 0 && set.many == nil }

// next returns the lowest connection index in the set that is not below the index "from". It
// returns 0 if there is no such index or the set is nil.
func (set *subscriberSet) next(from uint32) uint32 {
	switch {
	case set == nil:
		return 0
	case set.many != nil:
		return set.many.Next(from)
	case set.only >= from:
		return set.only
	}
	return 0
}

// add adds a connection to the set.
func (set *subscriberSet) add(index uint32) {
	switch {
	case set.many != nil:
		set.many.Add(index)
	case set.only != 0:
		set.many = new(members)
		set.many.Add(set.only)
		set.many.Add(index)
		set.only = 0
	default:
		set.only = index
	}
}

// remove removes a connection from the set.
func (set *subscriberSet) remove(index uint32) {
	if set.many == nil {
		set.only = 0
		return
	}
	if set.many.Remove(index); set.many.Len() <= 1 && set.many.views == nil {
		set.only, set.many = set.many.Next(1), nil
	}
}

// FindSet returns the subscriber set with index ref if that set still belongs to the channel c. It
// returns nil if all subscribers have left.
func (ss *subscriptions) FindSet(c *channel.Channel, ref uint32) *subscriberSet {
	if set := ss.sets.Find(ref); set != nil && set.channel == c {
		return set
	}
	return nil
}

// FreeSet frees the subscriber set with index ref. The loop always keeps one unused index,
// ss.reserved, for its next set. FreeSet makes the lower of the two indexes the reserved one and
// frees the higher. Otherwise the reserved index could keep a high chunk of the slab allocated.
func (ss *subscriptions) FreeSet(ref uint32, set *subscriberSet) {
	*set = subscriberSet{}
	ss.sets.Free(max(ref, ss.reserved))
	ss.reserved = min(ref, ss.reserved)
}

// enterSet adds c to the subscriber set with the index ref, which the channel.Hub returned. If c is
// the loop's first subscriber of the channel, that index is the reserved one, ss.reserved, and
// enterSet reserves another.
func (ss *subscriptions) enterSet(c *conn, ch *channel.Channel, ref uint32) {
	set := ss.sets.At(ref)
	if ref == ss.reserved {
		set.channel = ch
		ss.reserved = ss.sets.Alloc()
	}
	set.add(c.index)
}

// leaveSet removes c from the subscriber set with index ref.
func (ss *subscriptions) leaveSet(l *loop, c *conn, ref uint32) {
	l.fanout.DiscardLatest(l, c, ref, false)
	l.views.Leave(l, c, ref)
	if r := c.catchUpOf(ref); r != nil {
		c.aux.removeCatchUp(r)
		l.memory.Update(c)
	}
	set := ss.sets.At(ref)
	if set.remove(c.index); !set.isEmpty() {
		return
	}
	if set.channel = nil; set.pass == nil {
		ss.FreeSet(ref, set)
	}
}
