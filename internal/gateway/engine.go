package gateway

import (
	"net"
	"net/netip"
	"time"

	"gopush/internal/gateway/poll"
)

// engine does the I/O of connections. The implementations, epoll, netConn and http2Stream, differ
// only in how they read, write and wake the loop.
type engine interface {
	// updateReading pauses or resumes reading from c, depending on whether c has the flag "paused".
	updateReading(c *conn)
	// flush writes c.out as sender.Prepare allows, now or when the socket is writable, and reports
	// progress to sender.HandleWritten.
	flush(l *loop, c *conn)
	// shutdown closes the writing side of the socket.
	shutdown(l *loop, c *conn)
	// close closes the socket. The loop removes c next.
	close(l *loop, c *conn)
	// detach takes the socket out of the engine and returns it. The caller must then call
	// loop.markEnded for c.
	detach(l *loop, c *conn) (net.Conn, error)
	// keepAlive enables TCP keep-alive, to detect a dead peer on a connection without heartbeats.
	keepAlive(l *loop, c *conn)
	// unacknowledged returns how many bytes written to c's socket the peer has not acknowledged, or
	// -1 if that is not known.
	unacknowledged(c *conn) int
	// progress and discardAfter apply poll.ProgressOf and poll.DiscardAfter to c's socket, if c has
	// a socket of its own.
	progress(c *conn) poll.Progress
	discardAfter(c *conn, d time.Duration)
	// peerAddr returns the remote address of the socket. The result is invalid if the address is
	// not known, or no longer known.
	peerAddr(c *conn) netip.AddrPort
}

// poller waits for the events of a loop: activity on the sockets that it watches, if any, and calls
// of its wake method. It also does the I/O on those sockets.
type poller interface {
	engine
	// wait returns when there is an event or at the next tick. If the argument "block" is false, it
	// returns immediately.
	wait(block bool)
	// sendAll performs the given sends and stores the result in each entry. It does not check that
	// the sockets belong to this poller.
	sendAll(sends []batchEntry)
	// dispatch handles the events that the wait method has found. The caller holds the loop's lock.
	dispatch(*loop)
	// wake interrupts the current or the next call of wait. Any goroutine may call it.
	wake()
	// end releases the poller's resources. Only wake may be called afterwards.
	end()
}

// engine returns the engine that does the I/O of c.
func (l *loop) engine(c *conn) engine {
	if c.fd >= 0 {
		return l.poll
	}
	if s := c.stream(); s != nil {
		return s
	}
	return c.aux.net
}

// addSocket adds a connection to l. The connection uses the descriptor fd, or the net.Conn nc if fd
// is negative. addSocket returns nil on failure.
func (l *loop) addSocket(from *Listener, fd int, nc net.Conn) *conn {
	if fd >= 0 {
		return l.addEpoll(from, fd)
	}
	return l.addNet(from, nc)
}

// addTo adds a socket that ln has accepted to l, as a connection with origin o. The arguments fd
// and nc are those of addSocket, and "first" is the connection's initial state.
func (ln *Listener) addTo(l *loop, fd int, nc net.Conn, o origin, first state) {
	c := l.addSocket(ln, fd, nc)
	if c == nil {
		l.g.limiter.Uncount(&o)
		return
	}
	c.state = first
	if first == sniffing {
		c.state = ln.initialState()
	}
	l.peers.SetUnproven(l, c, o)
}
