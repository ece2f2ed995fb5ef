package gateway

import (
	"math/rand/v2"
	"time"

	"gopush/internal/base/fair"
)

// When max_connections is reached and no connection without a credential can be closed (see
// peers.go), the gateway closes a connection of an address that has many connections. That
// makes room for a client whose address has few. Connections are not counted per address for this
// purpose, since that would cost memory for each connection. Instead, the counts are estimated from
// a random sample while the node is full.

const (
	sampleSize     = 128
	sampleInterval = 200 * time.Millisecond
	// Connections of an address may be closed if that address has at least 1/dominantDivisor of all
	// connections.
	dominantDivisor = 8
	maxRandomPicks  = 8 * dominantDivisor
)

// sample holds the number of connections per address, among sampleSize randomly chosen connections.
type sample struct {
	taken  time.Time
	counts map[fair.Address]int
	top    fair.Address // the address with the highest count

	hasSeveral map[fair.Address]bool // whether different connections of the address were picked
}

// victimFor returns the address that must lose a connection in favor of a new connection from the
// given address. It reports whether any address must lose one.
func (s *sample) victimFor(newAddr fair.Address) (fair.Address, bool) {
	if s == nil {
		return fair.Address{}, false
	}
	many := s.counts[s.top]
	return s.top, s.hasSeveral[s.top] && many >= sampleSize/dominantDivisor && 2*s.counts[newAddr] < many
}

// evictFor makes room for a new connection from the given address, by closing a connection of an
// address that has many. It reports whether there is such an address.
func (lm *limiter) evictFor(newAddr fair.Address) bool {
	last, loops := lm.lastSample.Load(), *lm.loops
	if (last == nil || time.Since(last.taken) > sampleInterval) && lm.isSampling.CompareAndSwap(false, true) {
		loops[rand.IntN(len(loops))].do(lm.takeSample)
	}
	from, ok := last.victimFor(newAddr)
	if ok {
		lm.evicting.Add(1)
		loops[rand.IntN(len(loops))].do(func(l *loop) {
			closeRandomOf(l, from)
			l.removeEnded()
			lm.EndEviction()
		})
	}
	return ok
}

// takeSample counts the addresses of randomly chosen connections and stores the result.
func (lm *limiter) takeSample(l *loop) {
	s := &sample{taken: time.Now(), counts: make(map[fair.Address]int), hasSeveral: make(map[fair.Address]bool)}
	// In a loop with few connections, the sample picks the same connection many times.
	lastPick := make(map[fair.Address]*conn)
	for range sampleSize {
		if c := randomPublicConn(l); c != nil {
			from := l.peers.Address(l, c)
			s.counts[from]++
			if s.counts[from] > s.counts[s.top] {
				s.top = from
			}
			if last := lastPick[from]; last != nil && last != c {
				s.hasSeveral[from] = true
			}
			lastPick[from] = c
		}
	}
	lm.lastSample.Store(s)
	lm.isSampling.Store(false)
}

// closeRandomOf closes a random connection of the given address, if it finds one within
// maxRandomPicks random picks.
func closeRandomOf(l *loop, from fair.Address) {
	for range maxRandomPicks {
		if c := randomPublicConn(l); c != nil && l.peers.Address(l, c) == from {
			l.close(c, MaxConnections)
			return
		}
	}
}

// randomPublicConn returns the connection at a random index of l.conns. It returns nil if that
// index does not hold a connection to a public listener, or if a backend may be pushing on it.
func randomPublicConn(l *loop) *conn {
	if l.conns.Top() == 0 {
		return nil
	}
	c := l.connAt(1 + rand.Uint32N(l.conns.Top()))
	if c == nil || c.kind() != Public {
		return nil
	}
	if !c.hasSubscriptions() && l.g.limiter.IsBackend(l.peers.Address(l, c)) {
		return nil
	}
	return c
}
