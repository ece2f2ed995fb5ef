package testkit

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// FaultProxy is a TCP proxy in front of a server. A test can hold it to simulate network delay, or
// shut it to simulate a partition.
type FaultProxy struct {
	Ln     net.Listener
	target string

	bytesIn, BytesOut atomic.Int64 // bytes sent to the server and received from it

	mu      sync.Mutex
	changed *sync.Cond // signalled under mu when held or shut changes
	held    bool       // data from the server is held back
	isCut   bool
	conns   map[net.Conn]bool
	done    sync.WaitGroup
}

func NewFaultProxy(t *testing.T, to string) *FaultProxy {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := &FaultProxy{Ln: ln, target: to, conns: map[net.Conn]bool{}}
	g.changed = sync.NewCond(&g.mu)
	g.done.Go(g.accept)
	t.Cleanup(func() {
		ln.Close()
		g.Cut()
		g.done.Wait()
	})
	return g
}

func (g *FaultProxy) Addr() string { return g.Ln.Addr().String() }

// Hold holds back the data from the server until release is called.
func (g *FaultProxy) Hold() { g.update(func() { g.held = true }) }

// Cut closes all connections and rejects new ones until release is called.
func (g *FaultProxy) Cut() {
	g.update(func() {
		g.isCut = true
		for c := range g.conns {
			c.Close()
		}
	})
}

// Drop closes all connections but accepts new ones.
func (g *FaultProxy) Drop() {
	g.Cut()
	g.Release()
}

func (g *FaultProxy) Release() { g.update(func() { g.held, g.isCut = false, false }) }

func (g *FaultProxy) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	g.changed.Broadcast()
}

func (g *FaultProxy) accept() {
	for {
		c, err := g.Ln.Accept()
		if err != nil {
			return
		}
		g.done.Go(func() { g.serve(c) })
	}
}

// serve connects c to the server. When either side closes, it closes the other.
func (g *FaultProxy) serve(c net.Conn) {
	defer c.Close()
	server, err := net.Dial("tcp", g.target)
	if err != nil {
		return
	}
	defer server.Close()
	if !g.track(c, server) {
		return
	}
	defer g.untrack(c, server)
	var back sync.WaitGroup
	back.Go(func() {
		g.forward(c, server, &g.BytesOut, true)
		c.Close()
	})
	g.forward(server, c, &g.bytesIn, false)
	server.Close()
	back.Wait()
}

func (g *FaultProxy) track(conns ...net.Conn) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range conns {
		g.conns[c] = true
	}
	return !g.isCut
}

func (g *FaultProxy) untrack(conns ...net.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range conns {
		delete(g.conns, c)
	}
}

// forward copies data from one connection to the other and counts the bytes. If holds is true, it
// pauses while the gate is held.
func (g *FaultProxy) forward(to, from net.Conn, bytes *atomic.Int64, holds bool) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if holds {
			g.waitWhileHeld()
		}
		bytes.Add(int64(n))
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			return
		}
	}
}

// waitWhileHeld waits while the gate is held.
func (g *FaultProxy) waitWhileHeld() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.held && !g.isCut {
		g.changed.Wait()
	}
}
