package testkit

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// SwitchProxy is a TCP proxy with a fixed address in front of nodes that are restarted or replaced.
type SwitchProxy struct {
	ln     net.Listener
	Target atomic.Pointer[string] // address of the node

	Stall sync.RWMutex // while this is locked, clients receive nothing and the node's buffers fill
	mu    sync.Mutex
	conns []net.Conn
	done  sync.WaitGroup
}

func NewSwitchProxy(t *testing.T, to string) *SwitchProxy {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &SwitchProxy{ln: ln}
	r.Target.Store(&to)
	r.done.Go(r.accept)
	t.Cleanup(r.close)
	return r
}

func (r *SwitchProxy) Addr() string { return r.ln.Addr().String() }

func (r *SwitchProxy) accept() {
	for {
		c, err := r.ln.Accept()
		if err != nil {
			return
		}
		r.done.Go(func() { r.serve(c) })
	}
}

// serve connects c to the node. When either side closes, it closes the other.
func (r *SwitchProxy) serve(c net.Conn) {
	defer c.Close()
	n, err := net.Dial("tcp", *r.Target.Load())
	if err != nil {
		return // No node is running, so the client sees its connection close.
	}
	defer n.Close()
	// A small buffer keeps the unread data of a slow client in the node.
	_ = n.(*net.TCPConn).SetReadBuffer(64 << 10)
	r.mu.Lock()
	r.conns = append(r.conns, c, n)
	r.mu.Unlock()
	r.done.Go(func() {
		_, _ = io.Copy(n, c)
		n.Close()
	})
	_, _ = io.Copy(r.toClient(c), n)
}

// toClient returns a writer to c that blocks while Reader.Stall is locked.
func (r *SwitchProxy) toClient(c net.Conn) io.Writer {
	return writerFunc(func(b []byte) (int, error) {
		r.Stall.RLock()
		defer r.Stall.RUnlock()
		return c.Write(b)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// Cut closes all current connections through the relay.
func (r *SwitchProxy) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		c.Close()
	}
	r.conns = nil
}

// close stops the relay and closes all its connections.
func (r *SwitchProxy) close() {
	r.ln.Close()
	r.Cut()
	r.done.Wait()
}
