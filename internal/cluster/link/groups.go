package link

import (
	"slices"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// group is the set of links that follow one key or pattern.
type group struct {
	name    string           // the key or pattern; "" if the group is not in use
	channel *channel.Channel // the channel of the key or pattern; nil if not known yet
	members []member
	work    *work // running and queued operations; nil if the group is idle
	pattern bool
}

// member is a link in a group.
type member struct {
	link  uint32 // index in sink.to
	count uint32 // number of subscribers on the peer
}

// is reports whether ch is the channel that the group follows.
func (g *group) is(ch *channel.Channel) bool {
	if g.channel != nil {
		return g.channel == ch
	}
	return g.name == ch.Key() && g.pattern == ch.Pattern()
}

func (g *group) find(link int) int {
	for i := range g.members {
		if int(g.members[i].link) == link {
			return i
		}
	}
	return -1
}

func (g *group) remove(i int) {
	last := len(g.members) - 1
	g.members[i] = g.members[last]
	if g.members = g.members[:last]; last == 0 {
		g.members = nil
	}
}

// count returns the total number of subscribers of all members.
func (g *group) count() (sum int) {
	for _, m := range g.members {
		sum += int(m.count)
	}
	return sum
}

// slabGroups is the number of groups in one allocation. Groups never move in memory.
const slabGroups = 1024

// groups allocates groups and numbers them, starting at 1.
type groups struct {
	slabs [][]group
	free  []uint32
	next  uint32 // the lowest number that was never used
}

// end returns a number above those of all groups.
func (s *groups) end() uint32 { return max(s.next, 1) }

// at returns the group with the number ref, or nil if it is not in use.
func (s *groups) at(ref uint32) *group {
	if ref == 0 || ref >= s.next {
		return nil
	}
	if g := &s.slabs[ref/slabGroups][ref%slabGroups]; g.name != "" {
		return g
	}
	return nil
}

// take allocates a group and returns it with its number.
func (s *groups) take() (uint32, *group) {
	if n := len(s.free); n > 0 {
		ref := s.free[n-1]
		s.free = s.free[:n-1]
		return ref, &s.slabs[ref/slabGroups][ref%slabGroups]
	}
	s.next = max(s.next, 1)
	ref := s.next
	s.next++
	if int(ref/slabGroups) == len(s.slabs) {
		s.slabs = append(s.slabs, make([]group, slabGroups))
	}
	return ref, &s.slabs[ref/slabGroups][ref%slabGroups]
}

// give frees a group.
func (s *groups) give(ref uint32) {
	s.slabs[ref/slabGroups][ref%slabGroups] = group{}
	s.free = append(s.free, ref)
}

// work is the state of a group's operations, which run one at a time.
type work struct {
	queue  []op
	joiner *accepted          // the link whose follow is being set up; may be nil
	held   []*message.Message // messages emitted during the setup
	bytes  int                // payload bytes in held
	lost   bool               // the buffer overflowed or the key was dropped; see maxHeld
}

// maxHeld limits the number of messages that are buffered for a peer while its request to follow a
// key or pattern is being processed. If the limit is exceeded, the peer must repeat the request.
const maxHeld = 4096

// hold keeps m for the link whose follow is being set up.
func (w *work) hold(m *message.Message, mostBytes int) {
	if w.bytes += len(m.Payload); len(w.held) == maxHeld || w.bytes > mostBytes/4 {
		w.lost, w.held = true, nil
	}
	if !w.lost {
		w.held = append(w.held, m)
	}
}

// begin starts to buffer emitted messages for the given link, whose follow is being set up.
func (w *work) begin(a *accepted) { w.joiner, w.held, w.bytes, w.lost = a, nil, 0, false }

// end stops buffering messages. It returns the messages emitted since the call to begin, and
// reports whether any were lost.
func (w *work) end() (held []*message.Message, lost bool) {
	held, lost = w.held, w.lost
	w.joiner, w.held, w.bytes, w.lost = nil, nil, 0, false
	return slices.Clip(held), lost
}
