package gateway

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"

	"gopush/internal/fair"
)

// A TLS handshake blocks while it waits for the peer, so it runs on a goroutine. The goroutine
// starts when the peer's first record is complete, so a client that sends nothing costs none.
//
//	socket ─> loop ─> give ─> handshake.read ─> crypto/tls ─> out ─> loop ─> socket
//
// The handshake pool limits how many handshakes are in progress. Only as many compute at once as
// there are processors, so that they do not delay the loops.

// maxHandshakes is the default of Config.MaxHandshakes. The limit applies to each kind of listener
// separately, so that clients cannot lock out backends and operators.
const maxHandshakes = 4096

// maxHandshakeBytes limits the input that is buffered for a handshake.
const maxHandshakeBytes = 64 << 10

// handshakeSize is the approximate memory use of a handshake in bytes, including its goroutine.
const handshakeSize = 32 << 10

// handshake is the state of a connection during its TLS handshake.
type handshake struct {
	loop   *loop
	id     id // the connection
	from   fair.Address
	others *replaceable // all handshakes in progress on listeners of the same kind
	place  *seat        // this handshake's entry in the field "others"
	// output to send when the goroutine next waits; owned by the goroutine, then by the loop
	out []byte

	mu   sync.Mutex
	came sync.Cond
	// input from the peer; guarded by mu, and owned by the loop after the goroutine ends
	in      []byte
	ended   bool // the peer has closed its side; guarded by mu
	aborted bool // guarded by mu
}

// errNoTLS means that a client sent something other than TLS to a TLS port.
var errNoTLS = errors.New("the first bytes are no TLS")

// beginsTLS reports whether b contains a complete first TLS record. It returns errNoTLS if b cannot
// be the start of a TLS connection.
func beginsTLS(b []byte) (whole bool, err error) {
	const typeHandshake, maxRecord = 22, 16 << 10
	if b[0] != typeHandshake || len(b) > 1 && b[1] != 3 {
		return false, errNoTLS
	}
	if len(b) < recordHead {
		return false, nil
	}
	size := int(binary.BigEndian.Uint16(b[3:]))
	if size > maxRecord {
		return false, errNoTLS
	}
	return len(b) >= recordHead+size, nil
}

// shake handles input of c during the TLS handshake, and returns the number of bytes consumed.
func (l *loop) shake(c *conn, b []byte) int {
	if c.speaksTLS() == nil {
		whole, err := beginsTLS(b)
		if err != nil {
			l.refusePlain(c, b)
			return 0
		}
		if !whole {
			return 0
		}
		if !l.beginHandshake(c) {
			l.close(c, HandshakeFailed)
			return 0
		}
	}
	if waiting := c.aux.secure.shaking.give(b); waiting > maxHandshakeBytes {
		l.read(c, false)
	}
	return len(b)
}

// beginHandshake starts the TLS handshake of c. It returns false if too many handshakes are
// waiting.
func (l *loop) beginHandshake(c *conn) bool {
	h := &handshake{loop: l, id: c.id, from: l.address(c), others: &l.g.shaking[c.kind()]}
	h.place = h.others.enter(h.from, h.giveUp)
	h.came.L = &h.mu
	s := &secure{out: l, shaking: h}
	s.conn = tls.Server(s, l.g.all()[c.from].tls)
	c.more().secure = s
	l.weigh(c)
	if l.g.handshakes.run(func() { h.do(s.conn) }) {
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
func (h *handshake) do(conn *tls.Conn) {
	h.calculate()
	err := conn.Handshake()
	h.rest()
	h.others.leave(h.place)
	h.loop.do(func(l *loop) { l.shaken(h, err) })
}

// give appends b to the input of the handshake, and returns the number of buffered bytes.
func (h *handshake) give(b []byte) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.in = append(h.in, b...)
	h.came.Signal()
	return len(h.in)
}

// end notifies the handshake that the peer has closed its side.
func (h *handshake) end() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ended = true
	h.came.Signal()
}

// abort stops the handshake because its connection has been closed.
func (h *handshake) abort() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.aborted = true
	h.came.Signal()
}

// read reads for crypto/tls, in the goroutine of the handshake.
func (h *handshake) read(s *secure, p []byte) (int, error) {
	if !h.has() {
		h.wait()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.aborted:
		return 0, net.ErrClosed
	case len(h.in) == 0: // The peer has closed its side.
		return 0, io.EOF
	}
	n := s.records.take(p, h.in)
	h.in = h.in[n:]
	return n, nil
}

func (h *handshake) has() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.in) > 0 || h.ended || h.aborted
}

// wait sends the pending output and waits for input from the peer. It gives up its CPU slot
// meanwhile.
func (h *handshake) wait() {
	h.rest()
	out := h.out
	h.out = nil
	h.loop.do(func(l *loop) { l.sendHandshake(h.id, out) })
	h.mu.Lock()
	for len(h.in) == 0 && !h.ended && !h.aborted {
		h.came.Wait()
	}
	h.mu.Unlock()
	h.calculate()
}

// calculate waits for a CPU slot. Client addresses take turns.
func (h *handshake) calculate() {
	g := h.loop.g
	g.joining.begin(h.from)
	// Take cannot fail, because the context never ends.
	_ = g.calculating.Take(context.Background(), h.from, 1)
	g.joining.end(h.from)
}

// rest releases the CPU slot.
func (h *handshake) rest() { h.loop.g.calculating.Give(h.from, 1) }

// sendHandshake sends the output of a TLS handshake to the connection. It also resumes reading from
// the connection, because the handshake needs more input.
func (l *loop) sendHandshake(id id, out []byte) {
	c := l.find(id)
	if c == nil || c.state != handshaking {
		return
	}
	if len(out) > 0 {
		l.send(c, out, 0)
	}
	l.read(c, true)
}

// shaken continues with a connection whose handshake has finished or failed.
func (l *loop) shaken(h *handshake, err error) {
	if l.sendHandshake(h.id, h.out); err != nil {
		if c := l.find(h.id); c != nil && c.state == handshaking {
			c.aux.secure = nil // Release the TLS state, so that c uses no memory while it lingers.
			l.weigh(c)
			l.handshakeFailed(c, err)
		}
		return
	}
	c := l.find(h.id)
	if c == nil || c.state != handshaking {
		return
	}
	s := c.aux.secure
	s.shaking, s.unread, s.ended = nil, h.in, h.ended
	l.g.countHandshake(s.conn)
	c.flags |= secured
	if c.state = sniffing; c.kind() == Public {
		c.state = arriving
	}
	l.wheel.set(&l.conns, c, l.in(l.g.limits.Load().FirstPacketTimeout))
	l.decrypt(c, nil)
}

func (g *Gateway) countHandshake(conn *tls.Conn) {
	g.Stats.Handshakes.Add(1)
	if conn.ConnectionState().DidResume {
		g.Stats.HandshakesResumed.Add(1)
	}
}

// abortHandshake ends the goroutine of c's handshake, if it has one.
func (l *loop) abortHandshake(c *conn) {
	if s := c.speaksTLS(); s != nil {
		s.shaking.abort()
	}
}

// handshakeFailed closes c. Any alert from crypto/tls has already been sent.
func (l *loop) handshakeFailed(c *conn, err error) {
	l.g.cfg.Log.Debug("TLS handshake failed", "peer", l.peer(c), "err", err)
	l.finish(c, HandshakeFailed)
}
