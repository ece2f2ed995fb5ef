package sse

import (
	"math/bits"
	"sync"
	"time"
)

const (
	// timePerPage is the time that a backend gets for each refresh. A backend that renders a page
	// in 20 ms thus keeps at least half of its time for other requests.
	timePerPage = 40 * time.Millisecond
	// fewPages is the number of pages that may all refresh immediately.
	fewPages = 16
	// maxSpread is the time after which a page refreshes anyway, to renew its token.
	maxSpread = 10 * time.Minute
)

// Crowd calculates the time over which live pages spread their refreshes, so that they do not
// overload the app's backend. All listeners of a node share one Crowd. Its functions must not
// block.
type Crowd struct {
	Subscribers func(key string) int // counts a key's subscribers on this node
	Clients     func() int64         // counts this node's connections
	Nodes       func() int           // counts the nodes of the cluster

	mu sync.Mutex
	// busyUntil is the time at which the backend should have rendered all pages that have returned.
	busyUntil time.Time
}

// spreadOfKey returns the time over which the pages of key spread their refreshes after a message.
func (c *Crowd) spreadOfKey(key string) time.Duration {
	return c.spreadFor(c.Subscribers(key))
}

// addReturn counts a page that has returned after it lost its connection, and returns the time
// within which the page should refresh.
//
// After a restart, the node cannot know how many pages will return. So the first pages refresh
// immediately, and later ones wait for those before them.
func (c *Crowd) addReturn(now time.Time) time.Duration {
	// Without this limit, one client could delay all others by reconnecting again and again.
	limit := time.Duration(c.Clients()) * timePerPage

	c.mu.Lock()
	backlog := min(max(c.busyUntil.Sub(now), 0)+timePerPage, limit)
	c.busyUntil = now.Add(backlog)
	c.mu.Unlock()

	return c.spreadFor(int(backlog / timePerPage))
}

// spreadFor returns the time that the backend needs if this node has the given number of pages.
// It rounds up to a power of two, so that a client cannot count a key's subscribers.
func (c *Crowd) spreadFor(pages int) time.Duration {
	// A balancer gives each node a similar share of a crowd. A handful of pages says nothing
	// about the other nodes.
	if pages > fewPages/2 {
		pages *= max(c.Nodes(), 1)
	}
	if pages <= fewPages {
		return 0
	}
	return min(timePerPage<<bits.Len(uint(pages-1)), maxSpread)
}
