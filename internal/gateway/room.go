package gateway

import (
	"time"
	"unsafe"

	"gopush/internal/channel"
	"gopush/internal/fair"
	"gopush/internal/message"
)

// A catch-up reads a page only if the memory budget allows it. The last quarter of max_memory_bytes
// is reserved for live messages. Catch-ups that find no memory are queued, and their addresses take
// turns. If one address uses nearly all of the memory, its connections are closed immediately in
// favor of other addresses. If there is no such address, and no queued catch-up has got memory for
// hungerLimit, the largest connections are closed until memory is free.

const (
	// minimum bytes reserved for a page being read; package channel reads 64 KiB of payload
	pageReserve  = 80 << 10
	hungerLook   = 20 * time.Millisecond
	hungerLimit  = 5 * time.Second
	resumesShare = 4 // catch-ups leave 1/resumesShare of max_memory_bytes free
)

// hungry is the queue of catch-ups that are waiting for memory.
type hungry struct {
	line  fair.Queue[id]
	since time.Time // since when no queued catch-up has got memory
}

// size returns the bytes of memory that r uses, including the reservation for a page being read.
func (r *resume) size() (n int) {
	n = int(unsafe.Sizeof(*r)) + r.bytes + cap(r.held)*int(unsafe.Sizeof((*message.Message)(nil)))
	if r.reading {
		n += r.nextPage()
	}
	return n
}

// nextPage returns the estimated size of r's next page in bytes.
func (r *resume) nextPage() int { return max(r.page, pageReserve) }

// roomForResumes returns the total memory use of connections up to which another page may be read.
func (g *Gateway) roomForResumes() int64 {
	most := g.maxMemory()
	return most - most/resumesShare
}

// hasRoom reports whether the memory budget allows reading the next page of r.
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

// waitForRoom queues the catch-up r of c until there is memory for its next page.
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

// resumeHungry continues up to budget queued catch-ups for which there is memory. If none has got
// memory for hungerLimit, it closes connections to free some. It reports whether there is more to
// do in the next turn.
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
	// Close only that address's connections. The other clients do read their output.
	case l.g.hoarder.Load().exists():
		l.g.hoarder.Load().giveUp(pageReserve, func() {})
	default:
		more = l.shed(l.g.roomForResumes()-pageReserve, budget)
	}
	l.wakeAt(time.Now().Add(hungerLook))
	return more
}

// feed continues a catch-up that has been taken from the queue.
func (l *loop) feed(id id) {
	l.g.Stats.Hungry.Add(-1)
	if c := l.waits(id); c != nil {
		// Otherwise the page is read when the output has been written.
		if c.aux.resume.hungry = false; c.out == nil {
			l.readPage(c, c.aux.resume)
		}
	}
}

// nextHungry takes the next catch-up from the queue if there is memory for it, and reports whether
// it did. If there is none because one address uses nearly all memory, it takes a catch-up of
// another address instead and returns false. That catch-up continues once connections of the first
// address have been closed.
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

// hoarder is an address that uses nearly all of the memory budget. Some of its connections are
// closed for each page that other addresses need.
type hoarder struct {
	from  fair.Address
	loop  *loop // the loop with its largest connections; nil if there is no such address
	found time.Time
}

func (h *hoarder) exists() bool { return h != nil && h.loop != nil }

// giveUp asynchronously closes connections of h until size bytes are freed, and then calls done,
// which must not block.
func (h *hoarder) giveUp(size int, done func()) {
	h.loop.inbox.put(item{do: func(l *loop) {
		l.closeHeaviestOf(h.from, size)
		l.scales.publish()
		done()
	}})
	h.loop.poll.wake()
}

const (
	hoarderLasts = 100 * time.Millisecond // how long the result of lookForHoarder is valid
	// number of largest connections examined; a hoarder has three quarters of them
	heaviestLooked = 32
)

// findHoarder returns the address that uses nearly all of the memory. It returns nil if there is
// none, or if the last result is too old, in which case it starts a new search.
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

// lookForHoarder checks whether one address has most of the loop's largest connections, and stores
// the result in Gateway.hoarder.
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

// closeHeaviestOf closes the largest connections of the address from until size bytes are freed.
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

// eachHeavy calls f for the proven connections that use memory, largest first, until f returns
// false.
func (l *loop) eachHeavy(f func(c *conn, from fair.Address) (more bool)) {
	for class := l.scales.top(with); class > 0; class-- {
		for _, index := range l.scales.classes[class] {
			if c := l.conns.at(index); !f(c, l.address(c)) {
				return
			}
		}
	}
}

// waits returns the connection with id if it is still waiting for memory, and nil otherwise.
func (l *loop) waits(id id) *conn {
	if c := l.find(id); c != nil && c.resuming() != nil && c.resuming().hungry {
		return c
	}
	return nil
}

// forgetGone removes connections that no longer wait for memory from the queue.
func (l *loop) forgetGone() {
	before := l.hungry.line.Len()
	l.hungry.line.Keep(func(id id) bool { return l.waits(id) != nil })
	l.g.Stats.Hungry.Add(int64(l.hungry.line.Len() - before))
}
