package link

import (
	"slices"

	"gopush/internal/channel"
)

// followTarget is a key or pattern whose messages a peer has requested.
type followTarget struct {
	name    string
	pattern bool
}

// targetOf returns the key or pattern that a command with the given first argument refers to.
func targetOf(command, name string) followTarget {
	isPattern := command == "PFOLLOW" || command == "PUNFOLLOW" || command == "PCOUNT"
	return followTarget{name, isPattern}
}

// followerSet is the set of links that follow one key or pattern. It is guarded by sink.mu, but its
// name, ref and pattern do not change while it is in use.
type followerSet struct {
	name    string // the key or pattern; "" if the follower set is not in use
	ref     uint32 // see followerSets
	pattern bool

	channel *channel.Channel // the channel of the key or pattern; nil if not known yet
	members []member
	work    *setWork // nil unless an operation is running or queued
}

// member is a link in a follower set.
type member struct {
	link        uint32 // index in sink.byIndex
	subscribers uint32 // the number that the peer has reported
}

func (set *followerSet) target() followTarget { return followTarget{set.name, set.pattern} }

// follows reports whether ch is the channel of the follower set's key or pattern. It compares the
// names while the first link is still subscribing, because the channel is not known until then.
func (set *followerSet) follows(ch *channel.Channel) bool {
	if set.channel != nil {
		return set.channel == ch
	}
	return set.name == ch.Key() && set.pattern == ch.IsPattern()
}

// isBusy reports whether an operation on the set is running or queued.
func (set *followerSet) isBusy() bool { return set.work != nil }

// isBuffering reports whether a request to follow is in progress, for which messages must be kept.
func (set *followerSet) isBuffering() bool { return set.isBusy() && set.work.buffer.isOpen }

// find returns the position of a link among the members, or -1.
func (set *followerSet) find(a *acceptedConn) int {
	return slices.IndexFunc(set.members, func(m member) bool { return int(m.link) == a.index })
}

func (set *followerSet) has(a *acceptedConn) bool { return set.find(a) >= 0 }

// remove removes and returns the member at position i. The last member moves there.
func (set *followerSet) remove(i int) member {
	removed := set.members[i]
	last := len(set.members) - 1
	set.members[i] = set.members[last]
	set.members = set.members[:last]
	if last == 0 {
		set.members = nil // Free the array.
	}
	return removed
}

// totalSubscribers returns the total number of subscribers of all members.
func (set *followerSet) totalSubscribers() (sum int) {
	for _, m := range set.members {
		sum += int(m.subscribers)
	}
	return sum
}

// setsPerSlab is the number of follower sets in one allocation. The sets never move in memory.
const setsPerSlab = 1024

// followerSets holds all follower sets, and gives each a number, its ref. The channel passes the
// ref to sink.Post with each message, so that Post finds the set without looking up the key. No set
// has the ref 0.
type followerSets struct {
	byKey, byPattern map[string]uint32 // the refs of the sets in use

	slabs   [][]followerSet
	highest uint32   // the highest ref that was ever used
	free    []uint32 // the refs of released sets
}

func newFollowerSets() followerSets {
	return followerSets{byKey: map[string]uint32{}, byPattern: map[string]uint32{}}
}

// find returns the follower set of f, or nil.
func (s *followerSets) find(f followTarget) *followerSet { return s.at(s.refsFor(f)[f.name]) }

// at returns the follower set with the given ref, or nil if it is not in use.
func (s *followerSets) at(ref uint32) *followerSet {
	if ref == 0 || ref > s.highest {
		return nil
	}
	if set := s.placeOf(ref); set.name != "" {
		return set
	}
	return nil
}

// create adds an empty follower set for f, whose name must not be empty.
func (s *followerSets) create(f followTarget) *followerSet {
	ref := s.allocate()
	s.refsFor(f)[f.name] = ref
	set := s.placeOf(ref)
	*set = followerSet{name: f.name, ref: ref, pattern: f.pattern}
	return set
}

// release undoes create.
func (s *followerSets) release(set *followerSet) {
	delete(s.refsFor(set.target()), set.name)
	s.free = append(s.free, set.ref)
	*set = followerSet{}
}

// allocate returns an unused ref that has a place in a slab.
func (s *followerSets) allocate() uint32 {
	if n := len(s.free); n > 0 {
		ref := s.free[n-1]
		s.free = s.free[:n-1]
		return ref
	}
	s.highest++
	if int(s.highest/setsPerSlab) == len(s.slabs) {
		s.slabs = append(s.slabs, make([]followerSet, setsPerSlab))
	}
	return s.highest
}

func (s *followerSets) placeOf(ref uint32) *followerSet {
	return &s.slabs[ref/setsPerSlab][ref%setsPerSlab]
}

func (s *followerSets) refsFor(f followTarget) map[string]uint32 {
	if f.pattern {
		return s.byPattern
	}
	return s.byKey
}
