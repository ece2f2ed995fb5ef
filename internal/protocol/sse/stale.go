package sse

import (
	"context"
	"maps"
	"slices"
	"time"

	"gopush/internal/gateway"
)

// A page is stale in a key if the node has refused a signal for that key. Such a page gets a gap
// notice that leaves its position as it is. The Crowd keeps the mark, and not the connection, so
// that the mark also reaches a page between two polls.

// Refresh makes the pages of the given keys refresh in their turn, or all pages if there are no
// keys. It fails only if ctx ends.
func (c *Crowd) Refresh(ctx context.Context, g *gateway.Gateway, keys []string) error {
	return g.VisitSessions(ctx, c.markStale(keys, time.Now()), func(s gateway.Session) {
		if st, ok := s.State().(*stream); ok {
			st.live.wakeSoon(s)
		}
	})
}

// HasPages reports whether this node has any live page.
func (c *Crowd) HasPages() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pages > 0
}

// markStale marks the pages of the keys, and returns the connections of those that can get their
// notice now. The other pages get it with a later ping.
func (c *Crowd) markStale(keys []string, now time.Time) (conns []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(keys) == 0 {
		keys = slices.Collect(maps.Keys(c.keys))
	}

	for _, name := range keys {
		k := c.keys[name]
		if k == nil {
			continue
		}
		for _, m := range k.members {
			m.isStale = true
			if m.page.isAttached && !m.page.awaitsTurn(now) {
				conns = append(conns, m.page.conn)
			}
		}
	}
	return conns
}

// awaitsTurn reports whether the page may still wait for the refresh after an earlier notice. A
// further notice would let it refresh out of turn, or postpone its turn.
func (p *page) awaitsTurn(now time.Time) bool {
	return p.returned.isWaiting(now) || now.Before(p.turnEnds)
}

// attach sets the Session.Number of a page's connection, and reports whether a notice is due.
func (c *Crowd) attach(p *page, conn uint64, now time.Time) (isDue bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p.conn, p.isAttached = conn, true
	return !p.awaitsTurn(now) && slices.ContainsFunc(p.members, func(m member) bool { return m.isStale })
}

// takeStale returns the keys for which a notice is due, with their indexes in the page's request.
// It also returns the time within which the page should refresh.
func (c *Crowd) takeStale(p *page, now time.Time) (keys map[int]string, spread time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.awaitsTurn(now) {
		return nil, 0
	}

	for i := range p.members {
		if m := &p.members[i]; m.isStale {
			if keys == nil {
				keys = map[int]string{}
			}
			keys[i], m.isStale = m.key.name, false
		}
	}
	if keys != nil {
		spread = c.enqueueReturn(p, now)
		p.turnEnds = now.Add(spread)
	}
	return keys, spread
}

// appendStale appends the notices that are due for the keys in which the page is stale.
func (p liveProtocol) appendStale(dst []byte, s gateway.Session, st *stream) []byte {
	keys, spread := p.crowd.takeStale(st.live.page, time.Now())
	for i, key := range keys {
		dst = appendLiveGap(dst, gateway.Gap{Key: key, First: st.currentPositions(s)[i]}, spread)
		st.live.flushSoon(s)
	}
	return dst
}
