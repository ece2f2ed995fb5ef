package zookeeper

import (
	"encoding/binary"
	"net"
	"time"
)

const (
	// opcodeOffset is the position of a request's type, which follows its length and its number.
	opcodeOffset = 8
	// opSetWatches is the type of the request that sets the watches again after a reconnect.
	opSetWatches = 101
	// maxWatchesDelay limits the wait for that request. A client without watches never sends it, and
	// a client with a password first needs the reply to its login.
	maxWatchesDelay = 250 * time.Millisecond
)

// orderedConn is a connection that holds back the server's replies after a reconnect, until the
// client has set its watches again.
//
// With the watches, the client sends the ID of the last transaction that it has seen. Version 1.0.4
// reads that ID without a lock, while the reply to a queued request may already be changing it.
// That is a data race, and the server would not report the changes that the client has missed.
type orderedConn struct {
	net.Conn
	watchesSent chan struct{}
	mustWait    bool // set before the client starts its reading goroutine, which then owns it
}

func newOrderedConn(conn net.Conn) *orderedConn {
	return &orderedConn{Conn: conn, watchesSent: make(chan struct{}, 1)}
}

// expectWatches makes the next call of Read wait until the client has sent its watches.
func (c *orderedConn) expectWatches() { c.mustWait = true }

// Read reads from the connection, after the wait that expectWatches has asked for.
func (c *orderedConn) Read(b []byte) (int, error) {
	if c.mustWait {
		c.mustWait = false
		select {
		case <-c.watchesSent:
		case <-time.After(maxWatchesDelay):
		}
	}
	return c.Conn.Read(b)
}

// Write sends a request. The client writes each request with a single call.
func (c *orderedConn) Write(request []byte) (int, error) {
	if len(request) >= opcodeOffset+4 && binary.BigEndian.Uint32(request[opcodeOffset:]) == opSetWatches {
		select {
		case c.watchesSent <- struct{}{}:
		default: // Many watches take several requests.
		}
	}
	return c.Conn.Write(request)
}
