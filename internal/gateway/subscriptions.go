package gateway

import (
	"iter"
	"time"
	"unsafe"

	"gopush/internal/channel"
	"gopush/internal/gateway/slab"
	"gopush/internal/message"
)

// A connection is a member of the subscriber set of each key or pattern that it subscribes to. It
// is a member only once, even if it subscribes in several ways. For example, a Redis client may
// have two kinds of subscription to a key (see Way), and also wait on that key in a blocking read.
// The first subscription is stored in the conn itself, since most connections have no other.

// subscriptions is the part of a loop that starts and ends subscriptions. It owns the subscriber
// sets, and the subscriptions that are stored in each connection.
type subscriptions struct {
	sets     slab.Slab[subscriberSet]
	reserved uint32 // an unused subscriber set, reserved for the next new key

	Rooms   loopRooms
	Notices noticeSender
}

// Init prepares ss for use.
func (ss *subscriptions) Init() { ss.reserved = ss.sets.Alloc() }

// Set returns the subscriber set with index ref, which must be in use.
func (ss *subscriptions) Set(ref uint32) *subscriberSet { return ss.sets.At(ref) }

// Way is a kind of subscription to a key or pattern. A client may use several kinds at once, and
// still gets each message once.
type Way uint8

const (
	Live    Way = 1 << iota // subscribes to a key
	Shard                   // like Live, but Redis clients count these subscriptions separately
	Pattern                 // subscribes to all keys that match a pattern
)

// subscription is a connection's membership in a subscriber set.
type subscription struct {
	// seen is the message ID up to which all messages have been queued or are not meant for this
	// client. It is unused for patterns.
	seen     int64
	tag      uint64 // see packedCredential; 0 without a credential
	ref      uint32 // index of the subscriber set; 0 if the subscription is unused
	keyIndex uint16 // Join.Ref, or the key's index in Wait.Keys if a blocking read waits on the key
	kinds    kindSet
	encoding uint8 // the number of the subscription's Encoding in Gateway.encodings
}

// kindSet is a bit set of the kinds of a subscription: the Way bits, and the bit "follows" for a
// blocking read. It also holds the flags in markFlags, which are not kinds.
type kindSet uint8

const (
	// liveKinds are the kinds for which a key's messages are sent to the client as they are pushed.
	liveKinds = kindSet(Live | Shard)
	pattern   = kindSet(Pattern)
	// listens means that the client wants the key's notices; see Join.Notices.
	listens = kindSet(1 << 3)
	// observed means that the subscription is counted in the room of its key.
	observed = kindSet(1 << 4)
	// recorded means that package records was notified of the subscription, and must be notified of
	// its end.
	recorded = kindSet(1 << 5)
	// relayed means that the client stays subscribed when another node becomes the key's owner. See
	// Join.Relay.
	relayed = kindSet(1 << 6)
	// follows means that the connection's blocking read is notified of the key's stored messages.
	follows  = kindSet(1 << 7)
	allKinds = ^kindSet(0)
	// markFlags are the bits that only describe a subscription. A subscription that has no other
	// bits left is removed.
	markFlags = listens | observed | recorded | relayed
)

// subscriptionName identifies a key or a pattern. A connection has at most one subscription per
// name.
type subscriptionName struct {
	name    string
	pattern bool
}

// extraSubscriptions holds all subscriptions of a connection except the first.
type extraSubscriptions struct {
	list []subscription // never empty
	// rests holds the packedCredential.rest of each entry of the list. It is nil if no token expires.
	rests []credentialRest
	// index maps each key or pattern to its position in the list. It is nil unless the list is
	// longer than maxLinearSearch.
	index     map[subscriptionName]int
	nameBytes int // total length of the keys and patterns in bytes
}

// maxLinearSearch is the number of subscriptions up to which a linear search is used.
const maxLinearSearch = 16

// memory returns the bytes that s counts towards the memory limit. A list with at most
// maxLinearSearch entries counts as 0.
func (s *extraSubscriptions) memory() int {
	if len(s.list) <= maxLinearSearch {
		return 0
	}
	return sizeOfSubscription*len(s.list) + s.nameBytes
}

// extraSubscriptions returns the subscriptions of c besides its first.
func (c *conn) extraSubscriptions() []subscription {
	if c.aux == nil || c.aux.subscriptions == nil {
		return nil
	}
	return c.aux.subscriptions.list
}

// subscriptions iterates over all subscriptions of c. None may be added or removed during the
// iteration.
func (c *conn) subscriptions() iter.Seq[*subscription] {
	return func(yield func(*subscription) bool) {
		if c.first.ref != 0 && !yield(&c.first) {
			return
		}
		for i := range c.extraSubscriptions() {
			if !yield(&c.aux.subscriptions.list[i]) {
				return
			}
		}
	}
}

// numSubscriptions returns how many subscriptions c has.
func (c *conn) numSubscriptions() int {
	if c.first.ref != 0 {
		return 1 + len(c.extraSubscriptions())
	}
	return len(c.extraSubscriptions())
}

// hasSubscriptions reports whether c has any subscription.
func (c *conn) hasSubscriptions() bool { return c.first.ref != 0 || len(c.extraSubscriptions()) > 0 }

// NameOf returns the key or pattern of the subscriber set with index ref.
func (ss *subscriptions) NameOf(ref uint32) subscriptionName {
	ch := ss.sets.At(ref).channel
	return subscriptionName{ch.Key(), ch.IsPattern()}
}

// ByName returns c's subscription to the given key or pattern, or nil.
func (ss *subscriptions) ByName(c *conn, name subscriptionName) *subscription {
	if c.first.ref != 0 && ss.NameOf(c.first.ref) == name {
		return &c.first
	}
	list := c.extraSubscriptions()
	if len(list) > maxLinearSearch {
		if i, ok := c.aux.subscriptions.index[name]; ok {
			return &list[i]
		}
		return nil
	}
	for i := range list {
		if ss.NameOf(list[i].ref) == name {
			return &list[i]
		}
	}
	return nil
}

// BySet returns c's subscription in the subscriber set with index ref, or nil.
func (ss *subscriptions) BySet(c *conn, ref uint32) *subscription {
	if c.first.ref == ref {
		return &c.first
	}
	list := c.extraSubscriptions()
	if len(list) > maxLinearSearch {
		return ss.ByName(c, ss.NameOf(ref))
	}
	for i := range list {
		if list[i].ref == ref {
			return &list[i]
		}
	}
	return nil
}

// insert adds the subscription s to c and returns a pointer to the stored copy.
func (ss *subscriptions) insert(c *conn, s subscription) *subscription {
	if c.first.ref == 0 {
		c.first = s
		return &c.first
	}

	all := c.ensureAux().subscriptions
	if all == nil {
		all = new(extraSubscriptions)
		c.aux.subscriptions = all
	}
	all.list = append(all.list, s)
	if all.rests != nil {
		all.rests = append(all.rests, credentialRest{})
	}
	all.nameBytes += len(ss.NameOf(s.ref).name)

	switch {
	case all.index != nil:
		all.index[ss.NameOf(s.ref)] = len(all.list) - 1
	case len(all.list) > maxLinearSearch:
		all.index = make(map[subscriptionName]int, 2*maxLinearSearch)
		for i := range all.list {
			all.index[ss.NameOf(all.list[i].ref)] = i
		}
	}
	return &all.list[len(all.list)-1]
}

// delete removes s from c, which is about to leave the subscriber set. The last subscription in
// the list moves to the position of s.
func (ss *subscriptions) delete(l *loop, c *conn, s *subscription) {
	if s == &c.first {
		l.tokens.ForgetFirst(c)
		c.first = subscription{}
		return
	}

	all := c.aux.subscriptions
	name, last := ss.NameOf(s.ref), &all.list[len(all.list)-1]
	all.nameBytes -= len(name.name)
	if all.index != nil {
		all.index[ss.NameOf(last.ref)] = all.index[name]
		delete(all.index, name)
	}
	if n := len(all.rests) - 1; n >= 0 {
		all.rests[indexOf(all.list, s)] = all.rests[n]
		all.rests = all.rests[:n]
	}

	*s = *last
	all.list = all.list[:len(all.list)-1]
	if len(all.list) <= maxLinearSearch {
		all.index = nil
	}
	if len(all.list) == 0 {
		c.aux.subscriptions = nil
	}
}

// Add adds the given kinds to c's subscription to the given key or pattern, and creates the
// subscription if necessary. The results "last" and "known" are set only for a blocking read: if
// "known" is true, "last" is the ID of the key's last stored message (see channel.Hub.Follow).
func (ss *subscriptions) Add(l *loop, c *conn, name subscriptionName, kinds kindSet) (s *subscription, last int64, known bool, err error) {
	s = ss.ByName(c, name)
	if s != nil && s.kinds&hubKinds(kinds) != 0 {
		s.kinds |= kinds
		return s, 0, false, nil
	}

	var ch *channel.Channel
	var ref uint32
	var startID int64
	switch keys := l.g.cfg.Keys; {
	case kinds&follows != 0:
		ch, ref, last, known, err = keys.Follow(l.id, name.name, ss.reserved)
	case kinds&pattern != 0:
		ch, ref, err = keys.SubscribePattern(l.id, name.name, ss.reserved)
	default:
		ch, ref, startID, err = keys.Subscribe(l.id, name.name, ss.reserved)
	}
	if err != nil {
		return nil, 0, false, err
	}

	if s == nil {
		ss.enterSet(c, ch, ref)
		s = ss.insert(c, subscription{ref: ref})
	}
	s.kinds |= kinds
	if kinds&liveKinds != 0 {
		s.seen = startID
	}
	return s, last, known, nil
}

// hubKinds returns all kinds of subscription that use the same registration at the channel.Hub as
// the given kinds. Live and Shard share a registration, and every other kind has its own.
func hubKinds(kinds kindSet) kindSet {
	if kinds&liveKinds != 0 {
		return liveKinds
	}
	return kinds
}

// Remove removes the given kinds from the subscription s of c, and removes s if no kind is left.
func (ss *subscriptions) Remove(l *loop, c *conn, s *subscription, kinds kindSet) {
	ch := ss.sets.At(s.ref).channel
	keys, before := l.g.cfg.Keys, s.kinds
	s.kinds &^= kinds &^ (observed | listens) // Rooms.Leave needs these two flags, and clears them.

	removed := func(k kindSet) bool { return before&k != 0 && s.kinds&k == 0 }
	if removed(liveKinds) {
		if c.isPinged {
			l.devices.Leave(c, s)
		}
		ss.Rooms.Leave(l, c, s)
		l.rosters.Leave(l, c, s)
		keys.Unsubscribe(l.id, ch)
	}
	if removed(pattern) {
		keys.UnsubscribePattern(l.id, ch)
	}
	if removed(follows) {
		keys.Unfollow(l.id, ch)
	}

	if s.kinds&^markFlags == 0 {
		ref := s.ref
		ss.delete(l, c, s)
		ss.leaveSet(l, c, ref)
	}
}

// RemoveAll removes the given kinds from all subscriptions of c.
func (ss *subscriptions) RemoveAll(l *loop, c *conn, kinds kindSet) {
	for i := len(c.extraSubscriptions()) - 1; i >= 0; i-- {
		if s := &c.extraSubscriptions()[i]; s.kinds&kinds != 0 {
			ss.Remove(l, c, s, kinds)
		}
	}
	if c.first.kinds&kinds != 0 {
		ss.Remove(l, c, &c.first, kinds)
	}
}

// indexOf returns the index of s, which must point to an element of the list.
func indexOf(list []subscription, s *subscription) int {
	return int((uintptr(unsafe.Pointer(s)) - uintptr(unsafe.Pointer(&list[0]))) / unsafe.Sizeof(*s))
}

// UnsubscribeAll ends all subscriptions of c and its blocking read, if any.
func (ss *subscriptions) UnsubscribeAll(l *loop, c *conn) {
	l.blockedReads.Unfollow(l, c)
	ss.RemoveAll(l, c, allKinds)
	l.memory.Update(c)
	c.releaseAux()
}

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
	// The subscriber set's next fan-out pass starts after both of these times. They are stored here
	// because sets with a single subscriber do not need them.
	pausedUntil, intervalEnd time.Time

	views *setViews // nil unless some subscribers have a filter or deltas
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
	set.many.Remove(index)
	if set.many.Len() <= 1 && set.many.views == nil {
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
	l.slow.Leave(l, c, ref)
	l.views.Leave(l, c, ref)
	if r := c.catchUpOf(ref); r != nil {
		c.aux.removeCatchUp(r)
		l.memory.Update(c)
	}
	set := ss.sets.At(ref)
	set.remove(c.index)
	if !set.isEmpty() {
		return
	}
	set.channel = nil
	if set.pass == nil {
		ss.FreeSet(ref, set)
	}
}

// End ends the subscription s of c and notifies the client. It closes c if the protocol
// asks for that.
func (ss *subscriptions) End(l *loop, c *conn, s *subscription, why Reason) {
	l.fanout.FlushBeforeKick(l, c, s, why)
	name := ss.NameOf(s.ref)
	if read := c.blockedRead(); read != nil && s.kinds&follows != 0 {
		if read.state == following {
			l.blockedReads.Unfollow(l, c)
		} else {
			l.blockedReads.Answer(l, c, read, read.Fail(nil, message.ErrToken), true)
		}
		if c.state != open || ss.ByName(c, name) == nil {
			return // Ending the blocking read has already removed the subscription or closed c.
		}
	}

	notice, stays := l.protocolOf(c).Ended(Session{l, c}, nil, name.name, why)
	if len(notice) > 0 {
		l.sender.Send(l, c, l.encoder.Frame(c, notice, 0), 1)
	}
	if !stays {
		l.disconnect(c, why, 0)
		return
	}

	s = ss.ByName(c, name)
	l.inspector.ReportLeft(l, c, s, why)
	ss.Remove(l, c, s, allKinds)
	l.catchUp.Advance(l, c)
}
