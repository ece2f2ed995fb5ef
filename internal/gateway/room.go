package gateway

import (
	"time"
	"unsafe"

	"gopush/internal/channel"
	"gopush/internal/fair"
	"gopush/internal/message"
)

// A connection that resumes reads a page of what it missed only where there is room for it: the last quarter of max_memory_bytes
// is for live messages. Those that find none wait in a line, and their addresses take turns. An address that holds nearly all of it gives connections
// up for the others at once. Where there is no such address, and for a while nobody of the line got any, those that hold most are closed until there is some.

const (
	pageReserve  = 80 << 10 // bytes that a page counts for at least until it has come: channel reads 64 KiB of payload
	hungerLook   = 20 * time.Millisecond
	hungerLimit  = 5 * time.Second
	resumesShare = 4 // the part of the memory that resumes leave free, one in so many
)

// hungry are the resumes that wait for room.
type hungry struct {
	line  fair.Queue[id]
	since time.Time // that nobody of the line got any
}

// size returns how many bytes r holds, those of a page that is being read included.
func (r *resume) size() (n int) {
	n = int(unsafe.Sizeof(*r)) + r.bytes + cap(r.held)*int(unsafe.Sizeof((*message.Message)(nil)))
	if r.reading {
		n += r.nextPage()
	}
	return n
}

// nextPage returns how many bytes the next page of r is taken to have.
func (r *resume) nextPage() int { return max(r.page, pageReserve) }

// roomForResumes is how much connections may hold for another page to be read.
func (g *Gateway) roomForResumes() int64 {
	most := g.maxMemory()
	return most - most/resumesShare
}

// hasRoom tells whether the next page of r may be read.
func (l *loop) hasRoom(r *resume) bool { return l.resumesMayUse(r.nextPage()) }

// resumesMayUse reports whether resumes may use size more bytes.
func (l *loop) resumesMayUse(size int) bool {
	held := l.g.Held() - l.scales.held.Load() + l.scales.total
	return held+int64(size) <= l.g.roomForResumes() || held == 0
}

// hasRoomFor reports whether the memory budget allows c to keep page, which has just been read. The
// size of a page is known only after the read. If the page is larger than the memory that r had
// reserved, r reserves the larger size from now on.
func (l *loop) hasRoomFor(c *conn, r *resume, page *channel.Page) bool {
	size := l.g.capPage(sizeOf(page.Messages))
	if size <= r.nextPage() {
		return true
	}
	r.page = size
	l.weigh(c)
	return l.hasRoom(r)
}

// capPage limits size to half of the memory budget for resumes, so that a resume does not wait
// forever for memory.
func (g *Gateway) capPage(size int) int { return int(min(int64(size), g.roomForResumes()/2)) }

// waitForRoom has c read on when there is room.
func (l *loop) waitForRoom(c *conn, r *resume) {
	r.hungry = true
	h := &l.hungry
	if h.line.Len() == 0 {
		h.since = time.Now()
	}
	h.line.Add(l.address(c), c.id)
	l.g.Stats.Hungry.Add(1)
	if h.line.Len() > 2*int(l.load.Load()) {
		l.forgetGone()
	}
}

// resumeHungry has those read for whom there is room, so many at most, and makes some if there was none for long. It tells
// whether it is to go on in the next turn.
func (l *loop) resumeHungry(budget int) (more bool) {
	h := &l.hungry
	fed := 0
	for ; fed < budget; fed++ {
		id, ok := l.nextHungry()
		if !ok {
			break
		}
		l.feed(id)
	}
	switch {
	case h.line.Len() == 0:
		return false
	case fed == budget:
		return true
	case fed > 0:
		h.since = time.Now()
	case time.Since(h.since) <= hungerLimit:
	case l.g.hoarder.Load().exists(): // others read what they got
		l.g.hoarder.Load().giveUp(pageReserve, func() {})
	default:
		more = l.shed(l.g.roomForResumes()-pageReserve, budget)
	}
	l.wakeAt(time.Now().Add(hungerLook))
	return more
}

// feed has a resume read on that was taken out of the line.
func (l *loop) feed(id id) {
	l.g.Stats.Hungry.Add(-1)
	if c := l.waits(id); c != nil {
		if c.aux.resume.hungry = false; c.out == nil { // else when that has left
			l.readPage(c, c.aux.resume)
		}
	}
}

// nextHungry takes the next resume out of the line for which there is room; false: there is none. It has some made for one of another address than that
// which holds nearly all, and that one fed then.
func (l *loop) nextHungry() (next id, ok bool) {
	first, ok := l.hungry.line.First()
	if !ok {
		return next, false
	}
	if c := l.waits(first); c == nil || l.hasRoom(c.aux.resume) {
		return l.hungry.line.Next()
	}
	h := l.g.findHoarder()
	if h == nil {
		return next, false
	}
	next, ok = l.hungry.line.NextThat(func(a fair.Address, _ id) bool { return a != h.from })
	c := l.waits(next)
	if !ok || c == nil {
		return next, ok
	}
	h.giveUp(c.aux.resume.nextPage(), func() {
		l.inbox.put(item{do: func(l *loop) { l.feed(next) }})
		l.poll.wake()
	})
	return next, false
}

// hoarder is an address that holds nearly all of the memory. For each page that others read it gives connections up.
type hoarder struct {
	from  fair.Address
	loop  *loop // has its heaviest connections; nil: there is no such address
	found time.Time
}

func (h *hoarder) exists() bool { return h != nil && h.loop != nil }

// giveUp has connections of h closed that hold so many bytes, and then calls done, which does not block.
func (h *hoarder) giveUp(size int, done func()) {
	h.loop.inbox.put(item{do: func(l *loop) {
		l.closeHeaviestOf(h.from, size)
		l.scales.publish()
		done()
	}})
	h.loop.poll.wake()
}

const (
	hoarderLasts   = 100 * time.Millisecond // then it is looked for again
	heaviestLooked = 32                     // connections; it has three quarters of them
)

// findHoarder returns the address that holds nearly all of the memory; nil: there is none, or it is being looked for.
func (g *Gateway) findHoarder() *hoarder {
	h := g.hoarder.Load()
	if h == nil || time.Since(h.found) > hoarderLasts {
		heaviest := g.heaviest(with)
		heaviest.inbox.put(item{do: (*loop).lookForHoarder})
		heaviest.poll.wake()
		return nil
	}
	if !h.exists() {
		return nil
	}
	return h
}

// lookForHoarder looks which address has the heaviest connections.
func (l *loop) lookForHoarder() {
	h, counts, looked := &hoarder{found: time.Now()}, make(map[fair.Address]int), 0
	l.eachHeavy(func(_ *conn, from fair.Address) (more bool) {
		if counts[from]++; counts[from] > counts[h.from] {
			h.from = from
		}
		looked++
		return looked < heaviestLooked
	})
	if looked > 0 && counts[h.from]*4 >= looked*3 {
		h.loop = l
	}
	l.g.hoarder.Store(h)
}

// closeHeaviestOf closes connections of an address that holds much, until they have given up so many bytes.
func (l *loop) closeHeaviestOf(from fair.Address, size int) {
	for size > 0 {
		var heaviest *conn
		looked := 0
		l.eachHeavy(func(c *conn, a fair.Address) (more bool) {
			if a == from {
				heaviest = c
			}
			looked++
			return heaviest == nil && looked < heaviestLooked
		})
		if heaviest == nil {
			return
		}
		size -= int(heaviest.aux.weight.bytes)
		l.g.tellShed(l, heaviest)
		l.close(heaviest, Memory)
		l.forgetEnded()
	}
}

// eachHeavy calls f for connections that hold something, the heaviest first, until it returns false.
func (l *loop) eachHeavy(f func(c *conn, from fair.Address) (more bool)) {
	for class := l.scales.top(with); class > 0; class-- {
		for _, index := range l.scales.classes[class] {
			if c := l.conns.at(index); !f(c, l.address(c)) {
				return
			}
		}
	}
}

// waits returns the connection with id if it waits for room still, or nil.
func (l *loop) waits(id id) *conn {
	if c := l.find(id); c != nil && c.resuming() != nil && c.resuming().hungry {
		return c
	}
	return nil
}

// forgetGone takes those out of the line who have gone.
func (l *loop) forgetGone() {
	before := l.hungry.line.Len()
	l.hungry.line.Keep(func(id id) bool { return l.waits(id) != nil })
	l.g.Stats.Hungry.Add(int64(l.hungry.line.Len() - before))
}
