package testkit

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// FaultProxy is a TCP proxy in front of a server. Hold simulates network delay, and Cut simulates a
// partition.
type FaultProxy struct {
	Ln     net.Listener
	target string

	bytesIn, BytesOut atomic.Int64 // bytes sent to the server and received from it

	mu      sync.Mutex
	changed *sync.Cond // signalled under mu when held or isCut changes
	held    bool       // data from the server is held back
	isCut   bool
	conns   map[net.Conn]bool
	done    sync.WaitGroup
}

// NewFaultProxy starts a proxy that forwards connections to the given address.
func NewFaultProxy(t *testing.T, to string) *FaultProxy {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &FaultProxy{Ln: ln, target: to, conns: map[net.Conn]bool{}}
	p.changed = sync.NewCond(&p.mu)
	p.done.Go(p.accept)
	t.Cleanup(func() {
		ln.Close()
		p.Cut()
		p.done.Wait()
	})
	return p
}

// Addr returns the address on which the proxy listens.
func (p *FaultProxy) Addr() string { return p.Ln.Addr().String() }

// Hold holds back the data from the server until Release is called.
func (p *FaultProxy) Hold() { p.update(func() { p.held = true }) }

// Cut closes all connections and rejects new ones until Release is called.
func (p *FaultProxy) Cut() {
	p.update(func() {
		p.isCut = true
		for c := range p.conns {
			c.Close()
		}
	})
}

// Drop closes all connections but accepts new ones.
func (p *FaultProxy) Drop() {
	p.Cut()
	p.Release()
}

// Release undoes Hold and Cut.
func (p *FaultProxy) Release() { p.update(func() { p.held, p.isCut = false, false }) }

func (p *FaultProxy) update(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
	p.changed.Broadcast()
}

func (p *FaultProxy) accept() {
	for {
		c, err := p.Ln.Accept()
		if err != nil {
			return
		}
		p.done.Go(func() { p.serve(c) })
	}
}

// serve connects c to the server. When either side closes, it closes the other.
func (p *FaultProxy) serve(c net.Conn) {
	defer c.Close()
	server, err := net.Dial("tcp", p.target)
	if err != nil {
		return
	}
	defer server.Close()
	if !p.track(c, server) {
		return
	}
	defer p.untrack(c, server)
	var back sync.WaitGroup
	back.Go(func() {
		p.forward(c, server, &p.BytesOut, true)
		c.Close()
	})
	p.forward(server, c, &p.bytesIn, false)
	server.Close()
	back.Wait()
}

func (p *FaultProxy) track(conns ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range conns {
		p.conns[c] = true
	}
	return !p.isCut
}

func (p *FaultProxy) untrack(conns ...net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range conns {
		delete(p.conns, c)
	}
}

// forward copies data from one connection to the other and counts the bytes. If the parameter
// "holds" is true, forward pauses between calls of Hold and Release.
func (p *FaultProxy) forward(to, from net.Conn, bytes *atomic.Int64, holds bool) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if holds {
			p.waitWhileHeld()
		}
		bytes.Add(int64(n))
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			return
		}
	}
}

// waitWhileHeld blocks after a call of Hold, until Release or Cut is called.
func (p *FaultProxy) waitWhileHeld() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.held && !p.isCut {
		p.changed.Wait()
	}
}
