package gateway

import (
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/gateway/tlsconn"
)

// The socketBudget limits the kernel's memory for output that clients have not received yet. The
// connections that net/http serves share it with those of the loops. They have no output queue, so
// their goroutines sleep while the budget allows nothing. Such a connection is called paced.

// httpConnSet has the public connections of net/http. It is safe for concurrent use.
type httpConnSet struct {
	mu    sync.Mutex
	conns map[*httpConn]struct{}
}

func (s *httpConnSet) add(c *httpConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = with(s.conns, c, struct{}{})
}

func (s *httpConnSet) remove(c *httpConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns = without(s.conns, c)
}

func (s *httpConnSet) all() []*httpConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

// AddHTTP includes c in the measurements, until RemoveHTTP is called.
func (sb *socketBudget) AddHTTP(c *httpConn) {
	if c.kind == Public {
		sb.httpConns.add(c)
	}
}

// RemoveHTTP undoes AddHTTP.
func (sb *socketBudget) RemoveHTTP(c *httpConn) { sb.httpConns.remove(c) }

// WriteHTTP writes p to c, and blocks while the budget allows nothing.
func (sb *socketBudget) WriteHTTP(c *httpConn, p []byte) (written int, err error) {
	if c.kind != Public {
		return tlsconn.Writer(c.Conn).Write(p)
	}

	for written < len(p) {
		allowed, err := sb.waitForRoom(c, min(len(p)-written, maxWrite))
		if err != nil {
			return written, err
		}

		sb.Charge(allowed + packetOverhead)
		n, err := tlsconn.Writer(c.Conn).Write(p[written : written+allowed])
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// waitForRoom waits until c may get some of the wanted bytes, and returns their number. It fails if
// c is closed or reset, or reaches its deadline.
func (sb *socketBudget) waitForRoom(c *httpConn, wanted int) (allowed int, err error) {
	for pause := minSocketPause; ; pause = min(2*pause, maxSocketPause) {
		allowed = wanted
		if !sb.HasPlenty(wanted) {
			const hasWaited = false
			withDescriptor(c.socket, func(fd int32) { allowed = sb.Allow(fd, wanted, hasWaited) })
		}
		c.isPaced.Store(allowed == 0)
		if allowed > 0 {
			return allowed, nil
		}

		time.Sleep(pause)
		// An empty write sends nothing, but fails as a real one would.
		if _, err := c.socket.Write(nil); err != nil {
			return 0, err
		}
	}
}

// holdsBack reports whether WriteHTTP waits although the client of c has acknowledged all output.
// The delay of c's HTTP/2 streams is then the node's fault, and does not make the client slow. An
// empty socket alone does not show that, because HTTP/2's flow control also leaves it empty.
func (sb *socketBudget) holdsBack(c *httpConn) (isHeld bool) {
	if c.isPaced.Load() {
		withDescriptor(c.socket, func(fd int32) { isHeld = sb.memoryOf(fd) == 0 })
	}
	return isHeld
}
