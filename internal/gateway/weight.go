package gateway

import (
	"math/bits"
	"slices"
	"sync/atomic"
	"unsafe"
)

// The setting max_memory_bytes limits the total memory of all connections: pending output,
// incomplete input, requests in progress, and pages read for catch-up. Above the limit, the largest
// connections are closed until the total is below it. A small connection is never closed while a
// larger one exists.
//
// Connections without a credential (unproven.go) are closed first while they use more than an
// eighth of the limit. So they cannot displace subscribers, and connecting clients are not closed
// because of memory that slow subscribers use.
//
//	memory use changes ─> weigh: update the loop's total and the connection's size class
//	the turn ends ─> publish ─> if above the limit, shed, starting with the highest class
//
// Only connections that use memory are tracked, so an idle one costs nothing here. Each loop does
// its own accounting, and publishes its total and its highest class once per turn. No state that
// loops share is written while messages are delivered.

// scales is the memory accounting of one loop.
type scales struct {
	total   int64 // bytes that the connections use; shared buffers count once
	without int64 // bytes that connections without a credential use
	classes [2 * numClasses][]uint32
	filled  [2 * numClasses / 64]uint64 // bit set of the classes that have connections
	// look forces a check of the memory limit even if the total is unchanged. It is set if more
	// connections remain to be closed, or if the limit has changed.
	look bool

	// The following fields are copies that other loops may read. scales.publish updates them once
	// per turn.
	held        atomic.Int64
	heldWithout atomic.Int64
	// heaviest holds the highest size class in use, or 0 if there is none. Index 0 is for
	// connections with a credential, and index 1 for connections without one.
	heaviest [2]atomic.Int32
}

// withoutShare limits connections without a credential to 1/withoutShare of the memory budget when
// memory is short.
const withoutShare = 8

// weight is a connection's entry in the memory accounting.
type weight struct {
	bytes uint32 // memory that only this connection uses; part of the loop's total
	place uint32 // index in the list of its class
	class uint8  // 0 if not tracked; numClasses is added for a connection without a credential
}

// numClasses is the number of size classes. There are four per power of two, so the connections in
// one class differ by at most a quarter, and count as equal.
const numClasses = 128

// classOf returns the size class of a connection that uses n bytes.
func classOf(n int) uint8 {
	if n < 4 {
		return uint8(min(n, 1))
	}
	top := bits.Len(uint(n)) - 1
	return uint8(min(top*4+n>>(top-2)&3, numClasses-1))
}

// held accounts for a buffer that connections of a loop share. The buffer counts once, for as long
// as any of these connections refers to it.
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

// Approximate sizes of small allocations, in bytes.
const (
	sizeOfQueue = int(unsafe.Sizeof(queue{}))
	sizeOfChunk = int(unsafe.Sizeof(chunk{}))
	sizeOfInput = int(unsafe.Sizeof(buffer{}))

	fewWaiting         = 1 << 10 // size up to which a blocking read is not counted
	sizeOfSubscription = 256     // includes a channel with no other subscriber, but not the name
)

// holds returns the bytes of memory that only c uses. It counts capacity, not length.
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

// weigh updates the memory accounting of c. Call it whenever the memory use of c may have changed.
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

// unweigh removes c and all its memory from the accounting, before c is removed from the loop.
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

// These constants select a kind of connection in the parameters named "whose": connections with a
// credential, or connections without one.
const (
	with    = 0
	without = 1
)

// top returns the highest size class in use, or 0 if there is none. The argument selects the
// connections with a credential or those without one.
func (s *scales) top(whose int) int32 {
	const words = numClasses / 64
	for i, word := range slices.Backward(s.filled[whose*words : (whose+1)*words]) {
		if word != 0 {
			return int32(i*64 + bits.Len64(word) - 1)
		}
	}
	return 0
}

// publish makes this loop's totals visible to other loops, and reports whether the total has
// changed.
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

// firstToGo returns which kind of connection to close first: those with a credential or those
// without one. The argument "most" is the total memory use to get down to, in bytes.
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

// Held returns the bytes of memory that all connections use.
func (g *Gateway) Held() (sum int64) {
	for _, l := range g.loops {
		sum += l.scales.held.Load()
	}
	return sum + g.largeHeadBytes.Load()
}

// maxMemory returns the memory budget of all connections in bytes.
func (g *Gateway) maxMemory() int64 {
	if most := g.limits.Load().MaxMemory; most > 0 {
		return most
	}
	return 1 << 62
}

// keepWithin finishes a turn. It removes ended connections, closes others if the memory budget is
// exceeded, and continues catch-ups that were waiting for memory. It reports whether there is more
// to do. No code up the call stack may be using any connection.
func (l *loop) keepWithin(budget int) (more bool) {
	l.forgetEnded() // This frees their memory.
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

// growthStep is how many bytes a loop's memory use may grow before the limit is checked in the
// middle of a turn.
const growthStep = 1 << 20

// keepGrowing enforces the memory limit in the middle of a turn, after growth by more than
// growthStep. Checking at the end of the turn is not enough with the net engine. Its reader
// goroutines post more input as soon as the loop has taken the previous piece, so a turn can last
// as long as they keep reading.
func (l *loop) keepGrowing() {
	if l.scales.total-l.scales.held.Load() > growthStep {
		l.keepWithin(slice)
	}
}

// shed closes the largest connections until the total memory use is at most the number of bytes in
// "most". The budget limits how many it closes in one call. If another loop has a larger
// connection, shed continues on that loop. It reports whether this loop must continue in its next
// turn.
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

// heaviest returns the loop that has the largest connection. The argument selects the connections
// with a credential or those without one.
func (g *Gateway) heaviest(whose int) *loop {
	return slices.MaxFunc(g.loops, func(a, b *loop) int {
		return int(a.scales.heaviest[whose].Load() - b.scales.heaviest[whose].Load())
	})
}

// tellShed logs that c is closed for lack of memory, with the number of such closes so far. It logs
// at most once a second.
func (g *Gateway) tellShed(l *loop, c *conn) {
	if g.shedding.isDue() {
		g.cfg.Log.Warn("connections hold more than max_memory_bytes: those that hold most are closed",
			"max_memory_bytes", g.limits.Load().MaxMemory, "held", g.Held(), "closed", g.Stats.Closed[Memory].Load()+1,
			"peer", l.peer(c), "key", l.keyOf(c), "bytes", c.aux.weight.bytes)
	}
}
