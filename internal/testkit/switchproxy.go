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
	// SentToClients counts the bytes that the proxy has passed on to all clients.
	SentToClients atomic.Int64
	// OnRequest, if set, is called with the bytes from a client before they are passed on.
	OnRequest atomic.Pointer[func([]byte)]

	Stall sync.RWMutex // while this is locked, clients receive nothing and the node's buffers fill
	mu    sync.Mutex
	conns []net.Conn
	done  sync.WaitGroup
}

// NewSwitchProxy starts a proxy that forwards connections to the node at the given address.
func NewSwitchProxy(t *testing.T, to string) *SwitchProxy {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &SwitchProxy{ln: ln}
	p.Target.Store(&to)
	p.done.Go(p.accept)
	t.Cleanup(p.close)
	return p
}

// Addr returns the address on which the proxy listens.
func (p *SwitchProxy) Addr() string { return p.ln.Addr().String() }

func (p *SwitchProxy) accept() {
	for {
		c, err := p.ln.Accept()
		if err != nil {
			return
		}
		p.done.Go(func() { p.serve(c) })
	}
}

// serve connects c to the node. When either side closes, it closes the other.
func (p *SwitchProxy) serve(c net.Conn) {
	defer c.Close()
	n, err := net.Dial("tcp", *p.Target.Load())
	if err != nil {
		return // No node is running, so the client sees its connection close.
	}
	defer n.Close()
	// The proxy's receive buffer is small, so that it fills quickly when the client is slow. The
	// unread data then piles up in the node, as it would without a proxy.
	_ = n.(*net.TCPConn).SetReadBuffer(64 << 10)
	p.mu.Lock()
	p.conns = append(p.conns, c, n)
	p.mu.Unlock()
	p.done.Go(func() {
		_, _ = io.Copy(p.toNode(n), c)
		n.Close()
	})
	_, _ = io.Copy(p.toClient(c), n)
}

// toNode returns a writer to n that first calls p.OnRequest.
func (p *SwitchProxy) toNode(n net.Conn) io.Writer {
	return writerFunc(func(b []byte) (int, error) {
		if observe := p.OnRequest.Load(); observe != nil {
			(*observe)(b)
		}
		return n.Write(b)
	})
}

// toClient returns a writer to c that blocks while p.Stall is locked.
func (p *SwitchProxy) toClient(c net.Conn) io.Writer {
	return writerFunc(func(b []byte) (int, error) {
		p.Stall.RLock()
		defer p.Stall.RUnlock()
		p.SentToClients.Add(int64(len(b)))
		return c.Write(b)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

// Cut closes all current connections through the proxy.
func (p *SwitchProxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.conns {
		c.Close()
	}
	p.conns = nil
}

// close stops the proxy and closes all its connections.
func (p *SwitchProxy) close() {
	p.ln.Close()
	p.Cut()
	p.done.Wait()
}
