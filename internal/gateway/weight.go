package gateway

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"unsafe"
)

// What connections hold has a bound in all, max_memory_bytes: output that waits, input that is not a whole command yet,
// requests under way, what is read for those that resume. Past it the heaviest connections are closed until all is below, and
// never a light one while a heavier one is there. Connections without a credential (unproven.go) go before all others while they hold more than an eighth of
// the bound: so they do not push out subscribers, and those that are on their way in are not closed for what slow subscribers hold.
//
//	something waits ─> weigh: the total of the loop, the class of the connection ─> the turn ends ─> publish ─┬─ below the bound
//	                                                                                                           └─ shed, from the highest class
//
// Only connections that hold something are on the scales; an idle one costs nothing there. A loop counts for itself, and tells the others
// its total and its highest class once a turn: nothing that loops share is written while messages are delivered.

// scales has the connections of a loop that hold something.
type scales struct {
	total   int64 // bytes that they hold, those that several share once
	without int64 // bytes that those without a credential hold
	classes [2 * numClasses][]uint32
	filled  [2 * numClasses / 64]uint64 // classes that have connections, a bit each
	look    bool                        // the bound is to be looked at though the total is as it was: more are to go, or it was changed

	// For other loops, as of the last turn.
	held        atomic.Int64
	heldWithout atomic.Int64
	heaviest    [2]atomic.Int32 // class of the heaviest with a credential, and without; 0: nobody holds anything
}

// withoutShare is the part of the memory that connections without a credential may hold when it is short, one in so many.
const withoutShare = 8

// weight is what is remembered of a connection on the scales.
type weight struct {
	bytes uint32 // that it alone holds; part of the loop's total
	place uint32 // in its class
	class uint8  // 0: it is not on the scales; numClasses is added for a connection without a credential
}

// A class is a quarter of a power of two: connections of one class differ by a quarter at most, and count as equal.
const numClasses = 128

// classOf returns the class of a connection that holds n bytes.
func classOf(n int) uint8 {
	if n < 4 {
		return uint8(min(n, 1))
	}
	top := bits.Len(uint(n)) - 1
	return uint8(min(top*4+n>>(top-2)&3, numClasses-1))
}

// held is memory that connections of a loop share: it counts once, as long as any of them needs it.
type held struct {
	size int // bytes
	refs int
}

func (s *scales) hold(h *held) {
	if h.refs++; h.refs == 1 {
		s.total += int64(h.size)
	}
}

func (s *scales) release(h *held) {
	if h.refs--; h.refs == 0 {
		s.total -= int64(h.size)
	}
}

// What the allocator has for a few small things, about.
const (
	sizeOfQueue = int(unsafe.Sizeof(queue{}))
	sizeOfChunk = int(unsafe.Sizeof(chunk{}))
	sizeOfInput = int(unsafe.Sizeof(buffer{}))

	fewWaiting         = 1 << 10 // bytes of a read that waits; a shorter one is not weighed
	sizeOfSubscription = 256     // with the channel, if nobody else subscribes to it, but for its name
)

// holds returns how many bytes c alone holds: what is allocated, not what is in use.
func (c *conn) holds() (n int) {
	n = c.in.size()
	if c.out != nil {
		n += sizeOfQueue + sizeOfChunk*cap(c.out.chunks) + c.out.own
	}
	if c.aux == nil {
		return n
	}
	if c.aux.part != nil {
		n += c.aux.part.Size()
	}
	for r := c.aux.resume; r != nil; r = r.next {
		n += r.size()
	}
	if c.aux.latest != nil {
		n += c.aux.latest.size()
	}
	if c.aux.progress != nil {
		n += c.aux.progress.bytes + c.aux.progress.rest.size()
	}
	if c.aux.wait != nil {
		n += c.aux.wait.holds()
	}
	if c.aux.subscriptions != nil {
		n += c.aux.subscriptions.holds()
	}
	if c.aux.secure != nil {
		n += c.aux.secure.holds()
	}
	return n
}

// weigh is told that c may hold more or less than before.
func (l *loop) weigh(c *conn) {
	n, shared := c.holds(), 0
	if n > 0 && c.out != nil {
		shared = c.out.shared
	}
	if n == 0 && (c.aux == nil || c.aux.weight.class == 0) {
		return
	}
	w := &c.more().weight
	l.scales.total += int64(n) - int64(w.bytes)
	if w.class >= numClasses {
		l.scales.without -= int64(w.bytes)
	}
	w.bytes = uint32(n)
	class := classOf(n + shared)
	if class > 0 && c.flags&isUnproven != 0 {
		class += numClasses
		l.scales.without += int64(n)
	}
	if class != w.class {
		l.takeOff(w)
		if class > 0 {
			l.putOn(c, class)
		}
	}
	c.tidy()
}

func (l *loop) putOn(c *conn, class uint8) {
	s := &l.scales
	c.aux.weight.class, c.aux.weight.place = class, uint32(len(s.classes[class]))
	s.classes[class] = append(s.classes[class], c.index)
	s.filled[class/64] |= 1 << (class % 64)
}

func (l *loop) takeOff(w *weight) {
	s := &l.scales
	if w.class == 0 {
		return
	}
	list := &s.classes[w.class]
	last := uint32(len(*list) - 1)
	if moved := (*list)[last]; w.place != last {
		(*list)[w.place] = moved
		l.conns.at(moved).aux.weight.place = w.place
	}
	if *list = (*list)[:last]; last == 0 {
		*list = nil
		s.filled[w.class/64] &^= 1 << (w.class % 64)
	}
	w.class, w.place = 0, 0
}

// unweigh takes c, which is about to be forgotten, off the scales with all that it holds.
func (l *loop) unweigh(c *conn) {
	if c.out != nil {
		c.out.forget(&l.scales)
	}
	if c.aux != nil {
		l.scales.total -= int64(c.aux.weight.bytes)
		if c.aux.weight.class >= numClasses {
			l.scales.without -= int64(c.aux.weight.bytes)
		}
		c.aux.weight.bytes = 0
		l.takeOff(&c.aux.weight)
	}
}

// Connections with a credential, and without.
const (
	with    = 0
	without = 1
)

// top returns the highest class that has connections, of those with a credential or without; 0: none has.
func (s *scales) top(whose int) int32 {
	const words = numClasses / 64
	for i, word := range slices.Backward(s.filled[whose*words : (whose+1)*words]) {
		if word != 0 {
			return int32(i*64 + bits.Len64(word) - 1)
		}
	}
	return 0
}

// publish tells other loops what this one holds, and whether that has changed.
func (s *scales) publish() (changed bool) {
	if changed = s.held.Load() != s.total; changed {
		s.held.Store(s.total)
	}
	if s.heldWithout.Load() != s.without {
		s.heldWithout.Store(s.without)
	}
	for whose := range s.heaviest {
		if top := s.top(whose); top != s.heaviest[whose].Load() {
			s.heaviest[whose].Store(top)
		}
	}
	return changed
}

// firstToGo returns whose connections are closed first when all together may hold no more than most.
func (g *Gateway) firstToGo(most int64) (whose int) {
	var sum int64
	for _, l := range g.loops {
		sum += l.scales.heldWithout.Load()
	}
	if sum > most/withoutShare || g.heaviest(with).scales.heaviest[with].Load() == 0 {
		return without
	}
	return with
}

// Held returns how many bytes connections hold in all.
func (g *Gateway) Held() (sum int64) {
	for _, l := range g.loops {
		sum += l.scales.held.Load()
	}
	return sum + g.largeHeadBytes.Load()
}

// maxMemory returns how much connections may hold in all.
func (g *Gateway) maxMemory() int64 {
	if most := g.limits.Load().MaxMemory; most > 0 {
		return most
	}
	return 1 << 62
}

// keepWithin ends a turn: connections that have ended are forgotten, others are closed if all hold too much, and those that wait for room read if there
// is some. It tells whether there is more to do. Nothing is in progress for any connection.
func (l *loop) keepWithin(budget int) (more bool) {
	l.forgetEnded() // what they held is free
	changed := l.scales.publish() || l.scales.look
	if l.scales.look = false; changed && l.g.Held() > l.g.maxMemory() {
		more = l.shed(l.g.maxMemory(), budget)
	}
	if l.hungry.line.Len() > 0 {
		more = l.resumeHungry(budget) || more
	}
	l.forgetEnded()
	return more
}

// growthStep is how much more a loop's connections may hold before the bound is looked at within a turn.
const growthStep = 1 << 20

// keepGrowing keeps the bound while what comes into the inbox makes connections hold more: readers of the net engine bring the next piece
// as soon as one is taken, so that a turn has no end while they do.
func (l *loop) keepGrowing() {
	if l.scales.total-l.scales.held.Load() > growthStep {
		l.keepWithin(slice)
	}
}

// shed closes the heaviest connections, so many at most, until all hold no more than most. Where another loop has a heavier
// one it is that loop's turn. It tells whether it is to go on in the next turn of this one.
func (l *loop) shed(most int64, budget int) (more bool) {
	for l.scales.publish(); l.g.Held() > most; l.scales.publish() {
		whose := l.g.firstToGo(most)
		top, other := l.scales.top(whose), l.g.heaviest(whose)
		switch {
		case top < other.scales.heaviest[whose].Load():
			other.inbox.put(item{do: func(l *loop) { l.shed(most, budget) }})
			other.poll.wake()
			return false
		case top == 0:
			return false
		case budget == 0:
			l.scales.look = true
			return true
		}
		list := l.scales.classes[whose*numClasses+int(top)]
		c := l.conns.at(list[len(list)-1])
		l.g.tellShed(l, c)
		l.close(c, Memory)
		l.forgetEnded()
		budget--
	}
	return false
}

// heaviest returns the loop that has the heaviest connection, of those with a credential or without.
func (g *Gateway) heaviest(whose int) *loop {
	return slices.MaxFunc(g.loops, func(a, b *loop) int {
		return int(a.scales.heaviest[whose].Load() - b.scales.heaviest[whose].Load())
	})
}

// tellShed logs that c is closed, and that others were, at most once a second.
func (g *Gateway) tellShed(l *loop, c *conn) {
	if g.shedding.isDue() {
		g.cfg.Log.Warn("connections hold more than max_memory_bytes: those that hold most are closed",
			"max_memory_bytes", g.limits.Load().MaxMemory, "held", g.Held(), "closed", g.Stats.Closed[Memory].Load()+1,
			"peer", l.peer(c), "key", l.keyOf(c), "bytes", c.aux.weight.bytes)
	}
}
