package gateway

import (
	"context"
	"crypto/tls"

	"gopush/internal/fair"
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

// handshake is a TLS handshake in progress. It implements tlsconn.Driver.
type handshake struct {
	loop   *loop
	id     id // the connection
	from   fair.Address
	others *replaceable // all handshakes in progress on listeners of the same kind
	place  *seat        // this handshake's entry in the field "others"
}

// FeedHandshake handles input of c during the TLS handshake, and returns the number of bytes consumed.
func (ts *tlsSessions) FeedHandshake(l *loop, c *conn, b []byte) int {
	if c.speaksTLS() == nil {
		whole, err := tlsconn.HasFirstRecord(b)
		if err != nil {
			ts.refusePlaintext(l, c, b)
			return 0
		}
		if !whole {
			return 0
		}
		if !ts.startHandshake(l, c) {
			l.close(c, HandshakeFailed)
			return 0
		}
	}
	if waiting := c.aux.secure.FeedHandshake(b); waiting > maxHandshakeBytes {
		l.setReading(c, false)
	}
	return len(b)
}

// startHandshake starts the TLS handshake of c. It returns false if too many handshakes are
// waiting.
func (ts *tlsSessions) startHandshake(l *loop, c *conn) bool {
	h := &handshake{loop: l, id: c.id, from: l.peers.Address(l, c), others: &l.g.shaking[c.kind()]}
	h.place = h.others.enter(h.from, h.giveUp)
	s := tlsconn.Server(l.g.all()[c.from].tls, l.sender.Ciphertext())
	c.more().secure = s
	l.memory.Update(c)
	if l.g.handshakes.run(func() { h.do(s) }) {
		return true
	}
	h.others.leave(h.place)
	return false
}

// giveUp closes the connection of h in favor of a newer handshake.
func (h *handshake) giveUp() {
	h.loop.do(func(l *loop) {
		if c := l.find(h.id); c != nil && c.state == handshaking {
			l.close(c, HandshakeFailed)
		}
	})
}

// do performs the handshake and reports the result to the loop.
func (h *handshake) do(conn *tlsconn.Conn) {
	h.Resume()
	out, err := conn.Handshake(h)
	h.rest()
	h.others.leave(h.place)
	h.loop.do(func(l *loop) { l.tls.finishHandshake(l, h.id, out, err) })
}

// Flight releases the CPU slot and sends the output of the handshake, which now waits for the peer.
func (h *handshake) Flight(out []byte) {
	h.rest()
	h.loop.do(func(l *loop) { l.tls.sendFlight(l, h.id, out) })
}

// Resume waits for a CPU slot. Client addresses take turns.
func (h *handshake) Resume() {
	g := h.loop.g
	g.joining.begin(h.from)
	// Take cannot fail, because the context never ends.
	_ = g.calculating.Take(context.Background(), h.from, 1)
	g.joining.end(h.from)
}

// rest releases the CPU slot.
func (h *handshake) rest() { h.loop.g.calculating.Give(h.from, 1) }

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
	if ts.sendFlight(l, id, out); err != nil {
		if c := l.find(id); c != nil && c.state == handshaking {
			c.aux.secure = nil // Release the TLS state, so that c uses no memory while it lingers.
			l.memory.Update(c)
			ts.failHandshake(l, c, err)
		}
		return
	}
	c := l.find(id)
	if c == nil || c.state != handshaking {
		return
	}
	s := c.aux.secure
	s.FinishHandshake()
	l.g.countHandshake(s.TLS())
	c.flags |= secured
	if c.state = sniffing; c.kind() == Public {
		c.state = arriving
	}
	l.wheel.set(&l.conns, c, l.deadlineIn(l.g.limits.Load().FirstPacketTimeout))
	ts.Decrypt(l, c, nil)
}

func (g *Gateway) countHandshake(conn *tls.Conn) {
	g.Stats.Handshakes.Add(1)
	if conn.ConnectionState().DidResume {
		g.Stats.HandshakesResumed.Add(1)
	}
}

// AbortHandshake ends the goroutine of c's handshake, if it has one.
func (ts *tlsSessions) AbortHandshake(c *conn) {
	if s := c.speaksTLS(); s != nil {
		s.AbortHandshake()
	}
}

// failHandshake closes c. Any alert from crypto/tls has already been sent.
func (ts *tlsSessions) failHandshake(l *loop, c *conn, err error) {
	l.g.cfg.Log.Debug("TLS handshake failed", "peer", l.peers.AddrText(l, c), "err", err)
	l.closeGracefully(c, HandshakeFailed)
}
