package test

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// switchProxy is a TCP proxy with a fixed address in front of nodes that are restarted or replaced.
type switchProxy struct {
	ln     net.Listener
	target atomic.Pointer[string] // address of the node

	stall sync.RWMutex // while this is locked, clients receive nothing and the node's buffers fill
	mu    sync.Mutex
	conns []net.Conn
	done  sync.WaitGroup
}

func newSwitchProxy(t *testing.T, to string) *switchProxy {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &switchProxy{ln: ln}
	r.target.Store(&to)
	r.done.Go(r.accept)
	t.Cleanup(r.close)
	return r
}

func (r *switchProxy) addr() string { return r.ln.Addr().String() }

func (r *switchProxy) accept() {
	for {
		c, err := r.ln.Accept()
		if err != nil {
			return
		}
		r.done.Go(func() { r.serve(c) })
	}
}

// serve connects c to the node. When either side closes, it closes the other.
func (r *switchProxy) serve(c net.Conn) {
	defer c.Close()
	n, err := net.Dial("tcp", *r.target.Load())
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

// toClient returns a writer to c that blocks while reader.stall is locked.
func (r *switchProxy) toClient(c net.Conn) io.Writer {
	return writerFunc(func(b []byte) (int, error) {
		r.stall.RLock()
		defer r.stall.RUnlock()
		return c.Write(b)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// cut closes all current connections through the relay.
func (r *switchProxy) cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range r.conns {
		c.Close()
	}
	r.conns = nil
}

// close stops the relay and closes all its connections.
func (r *switchProxy) close() {
	r.ln.Close()
	r.cut()
	r.done.Wait()
}
