package test

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// faultProxy is a TCP proxy in front of a server. A test can hold it to simulate network delay, or
// shut it to simulate a partition.
type faultProxy struct {
	ln     net.Listener
	target string

	bytesIn, bytesOut atomic.Int64 // bytes sent to the server and received from it

	mu      sync.Mutex
	changed *sync.Cond // signalled under mu when held or shut changes
	held    bool       // data from the server is held back
	isCut   bool
	conns   map[net.Conn]bool
	done    sync.WaitGroup
}

func newFaultProxy(t *testing.T, to string) *faultProxy {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	g := &faultProxy{ln: ln, target: to, conns: map[net.Conn]bool{}}
	g.changed = sync.NewCond(&g.mu)
	g.done.Go(g.accept)
	t.Cleanup(func() {
		ln.Close()
		g.cut()
		g.done.Wait()
	})
	return g
}

func (g *faultProxy) addr() string { return g.ln.Addr().String() }

// hold holds back the data from the server until release is called.
func (g *faultProxy) hold() { g.update(func() { g.held = true }) }

// cut closes all connections and rejects new ones until release is called.
func (g *faultProxy) cut() {
	g.update(func() {
		g.isCut = true
		for c := range g.conns {
			c.Close()
		}
	})
}

// drop closes all connections but accepts new ones.
func (g *faultProxy) drop() {
	g.cut()
	g.release()
}

func (g *faultProxy) release() { g.update(func() { g.held, g.isCut = false, false }) }

func (g *faultProxy) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
	g.changed.Broadcast()
}

func (g *faultProxy) accept() {
	for {
		c, err := g.ln.Accept()
		if err != nil {
			return
		}
		g.done.Go(func() { g.serve(c) })
	}
}

// serve connects c to the server. When either side closes, it closes the other.
func (g *faultProxy) serve(c net.Conn) {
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
		g.forward(c, server, &g.bytesOut, true)
		c.Close()
	})
	g.forward(server, c, &g.bytesIn, false)
	server.Close()
	back.Wait()
}

func (g *faultProxy) track(conns ...net.Conn) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range conns {
		g.conns[c] = true
	}
	return !g.isCut
}

func (g *faultProxy) untrack(conns ...net.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, c := range conns {
		delete(g.conns, c)
	}
}

// forward copies data from one connection to the other and counts the bytes. If holds is true, it
// pauses while the gate is held.
func (g *faultProxy) forward(to, from net.Conn, bytes *atomic.Int64, holds bool) {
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
func (g *faultProxy) waitWhileHeld() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.held && !g.isCut {
		g.changed.Wait()
	}
}
