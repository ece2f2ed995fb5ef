package gateway

import (
	"time"

	"gopush/internal/fair"
	"gopush/internal/gateway/budget"
)

// hoarder is an address that uses nearly all of the memory budget. Some of its connections are
// closed for each page that other addresses need.
type hoarder struct {
	from  fair.Address
	loop  *loop // the loop with its largest connections; nil if there is no such address
	found time.Time
}

func (h *hoarder) exists() bool { return h != nil && h.loop != nil }

// giveUp asynchronously closes connections of the address h until "size" bytes are freed. It then
// calls the function "done", which must not block.
func (h *hoarder) giveUp(size int, done func()) {
	h.loop.inbox.put(item{do: func(l *loop) {
		l.memory.closeLargestOf(l, h.from, size)
		l.memory.Ledger.Publish()
		done()
	}})
	h.loop.poll.wake()
}

const (
	hoarderLasts = 100 * time.Millisecond // how long the result of searchTopAddress is valid
	// heaviestLooked is how many of the largest connections are examined. An address that has three
	// quarters of them is taken to use nearly all of the memory.
	heaviestLooked = 32
)

// findHoarder returns the address that uses nearly all of the memory. It returns nil if there is
// none, or if the last result is too old, in which case it starts a new search.
func (g *Gateway) findHoarder() *hoarder {
	h := g.hoarder.Load()
	if h == nil || time.Since(h.found) > hoarderLasts {
		heaviest := g.heaviest(budget.Proven)
		heaviest.inbox.put(item{do: func(l *loop) { l.memory.searchTopAddress(l) }})
		heaviest.poll.wake()
		return nil
	}
	if !h.exists() {
		return nil
	}
	return h
}

// searchTopAddress checks whether one address has most of the loop's largest connections, and stores
// the result in Gateway.hoarder.
func (mg *memoryGuard) searchTopAddress(l *loop) {
	h, counts, looked := &hoarder{found: time.Now()}, make(map[fair.Address]int), 0
	mg.eachLargest(l, func(_ *conn, from fair.Address) (more bool) {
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

// closeLargestOf closes the largest connections of the given address until "size" bytes are freed.
func (mg *memoryGuard) closeLargestOf(l *loop, from fair.Address, size int) {
	for size > 0 {
		var heaviest *conn
		looked := 0
		mg.eachLargest(l, func(c *conn, a fair.Address) (more bool) {
			if a == from {
				heaviest = c
			}
			looked++
			return heaviest == nil && looked < heaviestLooked
		})
		if heaviest == nil {
			return
		}
		size -= heaviest.aux.weight.Bytes()
		l.g.tellShed(l, heaviest)
		l.close(heaviest, Memory)
		l.removeEnded()
	}
}

// eachLargest calls f for the connections that use memory, largest first, until f returns false. It
// skips connections that have neither sent a credential nor subscribed.
func (mg *memoryGuard) eachLargest(l *loop, f func(c *conn, from fair.Address) (more bool)) {
	for index := range mg.Ledger.Descending(budget.Proven) {
		if c := l.conns.At(index); !f(c, l.peers.Address(l, c)) {
			return
		}
	}
}
