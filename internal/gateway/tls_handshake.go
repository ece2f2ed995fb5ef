package gateway

import (
	"context"
	"crypto/tls"
	"runtime"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/gateway/tlsconn"
)

// A TLS handshake blocks while it waits for the peer, so it runs on a goroutine. The goroutine
// starts when the peer's first record is complete, so a client that sends nothing costs none.
//
//	socket ─> loop ─> FeedHandshake ─> crypto/tls ─> Flight ─> loop ─> socket
//
// The handshake pool limits how many handshakes are in progress. Only as many compute at once as
// there are processors, so that they do not delay the loops.

// maxHandshakes is the default of Config.MaxHandshakes. The limit applies to each kind of listener
// separately, so that clients cannot lock out backends and operators.
const maxHandshakes = 4096

// maxHandshakeBytes limits the input that is buffered for a handshake.
const maxHandshakeBytes = 64 << 10

// handshakes is the shared part that limits the TLS handshakes in progress.
type handshakes struct {
	Active [numKinds]evictionSet // the handshakes in progress, by the kind of their listener
	Pool   *pool                 // runs the handshakes of the epoll engine
	slots  *fair.Budget          // one slot for each handshake that is using the CPU
}

// Init prepares hs for the given number of handshakes on each kind of listener.
func (hs *handshakes) Init(limit int) {
	hs.Pool, hs.slots = newPool(int(numKinds)*limit), fair.NewBudget(int64(runtime.GOMAXPROCS(0)))
	for kind := range hs.Active {
		hs.Active[kind].limit = limit
	}
}

// handshake is a TLS handshake in progress. It implements tlsconn.Driver.
type handshake struct {
	loop   *loop
	id     id // the connection
	from   fair.Address
	active *evictionSet   // all handshakes in progress on listeners of the same kind
	entry  *evictionEntry // this handshake's entry in the field "active"
}

// FeedHandshake handles input of c during the TLS handshake, and returns the number of bytes
// consumed.
func (ts *tlsSessions) FeedHandshake(l *loop, c *conn, b []byte) int {
	if c.tlsState() == nil {
		complete, err := tlsconn.HasFirstRecord(b)
		if err != nil {
			ts.refusePlaintext(l, c, b)
			return 0
		}
		if !complete || ts.postpone(l, c) {
			return 0
		}
		if !ts.startHandshake(l, c) {
			l.close(c, HandshakeFailed)
			return 0
		}
	}
	if waiting := c.aux.tls.FeedHandshake(b); waiting > maxHandshakeBytes {
		l.setReading(c, false)
	}
	return len(b)
}

const (
	// minBackendHandshakes is the number of handshakes that a backend may always have in progress.
	minBackendHandshakes = 16
	handshakePause       = 20 * time.Millisecond
)

// postpone delays the handshake of a backend while memory is short, and reports whether it did. A
// burst of pushes would otherwise exceed max_memory_bytes, and lose some of its connections.
func (ts *tlsSessions) postpone(l *loop, c *conn) bool {
	g, id, from := l.g, c.id, l.peers.Address(l, c)
	if !g.limiter.IsBackend(from) || g.tls.Active[c.kind()].count(from) < minBackendHandshakes {
		return false
	}
	if g.memory.Used()+l.memory.Ledger.Growth() < g.memory.Limit()/4*3 {
		return false
	}
	l.setReading(c, false)
	l.after(handshakePause, func(l *loop) {
		if c := l.find(id); c != nil && c.state == handshaking {
			l.setReading(c, true)
			l.input(c, nil)
		}
	})
	return true
}

// startHandshake starts the TLS handshake of c. It returns false if too many handshakes are
// waiting.
func (ts *tlsSessions) startHandshake(l *loop, c *conn) bool {
	h := &handshake{loop: l, id: c.id, from: l.peers.Address(l, c), active: &l.g.tls.Active[c.kind()]}
	h.entry = h.active.add(h.from, h.evict)
	s := tlsconn.Server(l.listenerOf(c).tls, l.sender.Ciphertext())
	c.ensureAux().tls = s
	l.memory.Update(c)
	if l.g.tls.Pool.Run(func() { h.run(s) }) {
		return true
	}
	h.active.remove(h.entry)
	return false
}

// evict closes the connection of h in favor of a newer handshake.
func (h *handshake) evict() {
	h.loop.do(func(l *loop) {
		if c := l.find(h.id); c != nil && c.state == handshaking {
			l.close(c, HandshakeFailed)
		}
	})
}

// run performs the handshake and reports the result to the loop.
func (h *handshake) run(conn *tlsconn.Conn) {
	h.Resume()
	out, err := conn.Handshake(h)
	h.releaseSlot()
	h.active.remove(h.entry)
	h.loop.do(func(l *loop) { l.tls.finishHandshake(l, h.id, out, err) })
}

// Flight implements tlsconn.Driver. The handshake is about to wait for the peer, so Flight releases
// its slot in handshakes.slots and sends its output.
func (h *handshake) Flight(out []byte) {
	h.releaseSlot()
	h.loop.do(func(l *loop) { l.tls.sendFlight(l, h.id, out) })
}

// Resume implements tlsconn.Driver. It waits until the handshake may use a processor, that is, for
// a slot in handshakes.slots. Client addresses take turns.
func (h *handshake) Resume() {
	g := h.loop.g
	g.admission.Begin(h.from)
	// Acquire cannot fail, because the context never ends.
	_ = g.tls.slots.Acquire(context.Background(), h.from, 1)
	g.admission.End(h.from)
}

// releaseSlot releases the slot that Resume acquired, so that another handshake can use a
// processor.
func (h *handshake) releaseSlot() { h.loop.g.tls.slots.Release(h.from, 1) }

// sendFlight sends the output of a TLS handshake to the connection. It also resumes reading from
// the connection, because the handshake needs more input.
func (ts *tlsSessions) sendFlight(l *loop, id id, out []byte) {
	c := l.find(id)
	if c == nil || c.state != handshaking {
		return
	}
	if len(out) > 0 {
		l.sender.Send(l, c, out, 0)
	}
	l.setReading(c, true)
}

// finishHandshake continues with a connection whose handshake has finished or failed.
func (ts *tlsSessions) finishHandshake(l *loop, id id, out []byte, err error) {
	ts.sendFlight(l, id, out)
	c := l.find(id)
	if c == nil || c.state != handshaking {
		return
	}
	if err != nil {
		// Release the TLS state, so that c uses no memory while it waits for the peer to close.
		c.aux.tls = nil
		l.memory.Update(c)
		ts.failHandshake(l, c, err)
		return
	}
	s := c.aux.tls
	s.FinishHandshake()
	l.g.Stats.countHandshake(s.TLS())
	if c.flags |= isEncrypted; isChallenge(s.TLS()) {
		l.closeGracefully(c, PeerClosed)
		return
	}
	if c.state = sniffing; c.kind() == Public {
		c.state = expectsFirstBytes
	}
	l.wheel.set(&l.conns, c, l.deadlineIn(l.g.limits.Load().FirstPacketTimeout))
	ts.Decrypt(l, c, nil)
}

// isChallenge reports whether a CA has made the handshake to validate a domain. Such a connection
// carries no data (RFC 8737, section 4).
func isChallenge(conn *tls.Conn) bool {
	return conn.ConnectionState().NegotiatedProtocol == "acme-tls/1"
}

// AbortHandshake ends the goroutine of c's handshake, if it has one.
func (ts *tlsSessions) AbortHandshake(c *conn) {
	if s := c.tlsState(); s != nil {
		s.AbortHandshake()
	}
}

// failHandshake closes c. Any alert from crypto/tls has already been sent.
func (ts *tlsSessions) failHandshake(l *loop, c *conn, err error) {
	l.g.cfg.Log.Debug("TLS handshake failed", "peer", l.peers.AddrText(l, c), "err", err)
	l.closeGracefully(c, HandshakeFailed)
}
