package tlsconn

import (
	"io"
	"sync"
)

// HandshakeSize is the approximate memory use of a handshake in bytes, including its goroutine.
const HandshakeSize = 32 << 10

// maxAlertSize is enough for an encrypted alert after a ChangeCipherSpec.
const maxAlertSize = 32

// Driver is notified when a handshake waits for its peer. Its methods are called on the goroutine
// of Conn.Handshake.
type Driver interface {
	// Flight is called before the handshake waits for input. The driver must send the given bytes,
	// which may be empty, to the peer. The driver owns the slice.
	Flight(out []byte)
	// Resume is called after the wait, before the handshake computes again. It may block.
	Resume()
}

// handshake passes input from the event loop to the goroutine of a handshake.
type handshake struct {
	driver Driver // only the goroutine of the handshake uses this field and the next
	out    []byte // output that has not been passed to Driver.Flight yet

	mu      sync.Mutex
	changed sync.Cond // signaled when one of the following fields, which mu guards, has changed
	in      []byte    // input from the peer
	eof     bool      // the peer has closed its side
	aborted error     // the argument of AbortHandshake
}

// Handshake performs the handshake and blocks until it has ended. Meanwhile the event loop calls
// FeedHandshake, ReceiveEOF or AbortHandshake. The loop must send the returned bytes even after an
// error, because they may contain an alert. On success, the loop must then call FinishHandshake.
func (c *Conn) Handshake(d Driver) (lastFlight []byte, err error) {
	h := c.handshake
	h.driver = d
	err = c.tls.Handshake()
	return h.out, err
}

// Yield lets other handshakes use the processor until resume is called. A callback of tls.Config
// that may block finds this method in ClientHelloInfo.Conn.
func (t *transport) Yield() (resume func()) {
	t.handshake.driver.Flight(nil)
	return t.handshake.driver.Resume
}

// InHandshake reports whether FinishHandshake has not been called yet.
func (c *Conn) InHandshake() bool { return c.handshake != nil }

// FeedHandshake copies b to the input of the handshake, and returns the number of buffered bytes.
func (c *Conn) FeedHandshake(b []byte) int {
	h := c.handshake
	h.mu.Lock()
	defer h.mu.Unlock()
	h.in = append(h.in, b...)
	h.changed.Signal()
	return len(h.in)
}

// AbortHandshake makes Handshake fail with err, unless an alert of the peer is still unread.
func (c *Conn) AbortHandshake(err error) {
	c.handshake.signal(func() { c.handshake.aborted = err })
}

// FinishHandshake makes c ready for Decrypt and Encrypt after Handshake has succeeded. Input that
// the handshake has not used is kept for Decrypt.
func (c *Conn) FinishHandshake() {
	h := c.handshake
	c.handshake, c.unread, c.eof = nil, h.in, h.eof
}

// signal changes h under its lock, and wakes the goroutine of the handshake.
func (h *handshake) signal(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
	h.changed.Signal()
}

// read passes input to crypto/tls, and waits if there is none.
func (h *handshake) read(records *recordTracker, p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.isReadable() {
		h.wait()
	}

	// A client that rejects the certificate often resets the connection right after its alert.
	mayBeAlert := len(h.in) > 0 && len(h.in) <= maxAlertSize
	switch {
	case h.aborted != nil && !mayBeAlert:
		return 0, h.aborted
	case len(h.in) == 0: // The peer has closed its side.
		return 0, io.EOF
	}
	n := records.copyNext(p, h.in)
	h.in = h.in[n:]
	return n, nil
}

func (h *handshake) isReadable() bool { return len(h.in) > 0 || h.eof || h.aborted != nil }

// wait sends the pending output and waits for input. The caller must hold h.mu, which wait releases
// while it calls the driver.
func (h *handshake) wait() {
	out := h.out
	h.out = nil
	h.mu.Unlock()
	h.driver.Flight(out)
	h.mu.Lock()
	for !h.isReadable() {
		h.changed.Wait()
	}
	h.mu.Unlock()
	h.driver.Resume()
	h.mu.Lock()
}
