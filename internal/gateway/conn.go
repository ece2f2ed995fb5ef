package gateway

import "gopush/internal/wire/ws"

// conn is one connection of a loop. It is small because there are very many, and nearly all of
// them idle: what few need at a time is behind out and aux. Everything is owned by the loop.
type conn struct {
	id                // where it is in the loop
	fd         int32  // of the epoll engine; -1: aux.net moves its bytes
	state      state  //
	from       uint8  // the listener's number
	protocol   uint8  // the protocol's number; 0: not known yet
	why        Reason // it is being closed; 0: it is not
	flags      flags
	place      uint16  // in the loop's batch, if it is there
	look       uint32  // second at which its tokens have to be looked at again; 0: never
	heard      uint32  // second at which its client sent the last request
	period     uint32  // the protocol's own
	since      uint32  // second at which it connected
	timer              // when to look at it again
	remembered         // what package records knows of it
	in         *buffer // input that is not a whole request yet, or waits; nil: none
	out        *queue  // output that could not be written at once; nil: none
	aux        *aux    // nil: nothing of it
	first      subscription
}

// id finds a connection again, or finds that it has gone.
type id struct {
	index uint32 // in the loop's slab; 0 is never used
	gen   uint32 // which of all that the loop ever had
}

// state says what the next byte of a connection means.
type state uint8

const (
	free        state = iota // not a connection now
	announced                // a PROXY header may come first
	arriving                 // to a public listener, nothing has come yet
	queued                   // it waits for its turn to join, and is not read: joining.go
	handshaking              // TLS
	sniffing                 // the protocol is not known
	inHead                   // likewise, and it may be HTTP
	open                     // requests of its protocol
	flushing                 // closing: what waits in out leaves first
	lingering                // closing: the peer reads our last bytes, its own are dropped
)

type flags uint16

const (
	watched    flags = 1 << iota // the epoll engine tells when there is room to write
	saidBye                      // its client knows that the connection is closed
	batched                      // something for it is in the loop's batch
	paused                       // it is not read
	secured                      // it speaks TLS: aux.secure; set when the handshake has ended
	isUnproven                   // it may have to make room for others: its origin has its seat
	ended                        // nothing is read of it or sent to it any more: the loop forgets it before its turn ends
	givenAway                    // its socket is somebody else's by now

	isWebSocket // its requests and messages are those of a WebSocket
	deflates    // permessage-deflate was negotiated
	expires     // its first subscription does, with the token whose hash is in the loop's tokenHashes
	mayHandOver // its next request may be for net/http
	listens     // its client sends only heartbeats, or nothing

	isBinary // its messages are binary frames

	framing = isWebSocket | deflates | isBinary // above the bits of an encoding's number
)

// kindShift is where flags have the Kind of the connection's listener.
const kindShift = 14

func (c *conn) kind() Kind { return Kind(c.flags >> kindShift) }

// aux is what few connections have at a time.
type aux struct {
	net      *netConn     // net.Conn engine: what moves its bytes
	part     *ws.Assembly // the fragments of a WebSocket message so far
	resume   *resume      // what it missed is being read
	progress *progress    // its requests in progress
	latest   *latest      // waits beside out
	weight   weight       // what all of it holds
	secure   *secure      // epoll engine: its TLS
	wait     *waiting     // a read that waits for messages, or did
	state    any          // the protocol's own

	subscriptions *subscriptions // besides the first
}

func (c *conn) more() *aux {
	if c.aux == nil {
		c.aux = new(aux)
	}
	return c.aux
}

// tidy forgets aux when nothing is in it.
func (c *conn) tidy() {
	if c.aux != nil && *c.aux == (aux{}) {
		c.aux = nil
	}
}

func (c *conn) resuming() *resume {
	if c.aux == nil {
		return nil
	}
	return c.aux.resume
}

// waits returns what c waits for or did last, or nil.
func (c *conn) waits() *waiting {
	if c.aux == nil {
		return nil
	}
	return c.aux.wait
}

// closing tells whether nothing more is to be sent to c than what waits.
func (c *conn) closing() bool {
	return c.flags&ended != 0 || c.state == flushing || c.state == lingering || c.state == free
}

// hasEnded tells whether c is about to be forgotten.
func (c *conn) hasEnded() bool { return c.flags&ended != 0 }
