package testkit

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// FaultProxy is a TCP proxy in front of a server. Hold simulates network delay, and Cut simulates a
// partition.
type FaultProxy struct {
	Ln     net.Listener
	target string

	bytesIn, BytesOut atomic.Int64 // bytes sent to the server and received from it
	HeldRequests      atomic.Int64 // requests that HoldRequests has held back
	CountedRequests   atomic.Int64 // requests that contain the text of CountRequests
	delay             atomic.Int64 // the time.Duration of SetDelay
	byteTime          atomic.Int64 // the time.Duration that each byte from the server takes

	mu      sync.Mutex
	changed *sync.Cond // signalled under mu when held, marker or isCut changes
	held    bool       // data from the server is held back
	marker  []byte     // data for the server is held back if it contains these bytes; may be nil
	counted []byte     // the text of CountRequests; may be nil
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

// SetDelay delays each request by d, as the network does for a distant server.
func (p *FaultProxy) SetDelay(d time.Duration) { p.delay.Store(int64(d)) }

// SetBandwidth limits the data that each connection gets from the server.
func (p *FaultProxy) SetBandwidth(bitsPerSecond int64) {
	p.byteTime.Store(8 * int64(time.Second) / bitsPerSecond)
}

// CountRequests makes CountedRequests count the requests that contain text.
func (p *FaultProxy) CountRequests(text string) { p.update(func() { p.counted = []byte(text) }) }

// Hold holds back the data from the server until Release is called.
func (p *FaultProxy) Hold() { p.update(func() { p.held = true }) }

// HoldRequests holds back each short request that contains marker, and whatever follows it on the
// same connection. After Release, the server gets the request even if its sender has disconnected.
func (p *FaultProxy) HoldRequests(marker string) { p.update(func() { p.marker = []byte(marker) }) }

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

// Release undoes Hold, HoldRequests and Cut.
func (p *FaultProxy) Release() {
	p.update(func() { p.held, p.marker, p.isCut = false, nil, false })
}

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
		p.forward(c, server, &p.BytesOut, p.holdReply)
		c.Close()
	})
	p.forward(server, c, &p.bytesIn, p.holdRequest)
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

// forward copies data from one connection to the other and counts the bytes. It calls hold
// before it passes data on.
func (p *FaultProxy) forward(to, from net.Conn, count *atomic.Int64, hold func(data []byte)) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		hold(buf[:n])
		count.Add(int64(n))
		if _, failed := to.Write(buf[:n]); err != nil || failed != nil {
			return
		}
	}
}

// holdReply applies the bandwidth. After Hold, it then blocks until Release or Cut is called.
func (p *FaultProxy) holdReply(data []byte) {
	time.Sleep(time.Duration(p.byteTime.Load() * int64(len(data))))
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.held && !p.isCut {
		p.changed.Wait()
	}
}

// holdRequest applies the delay. If data contains the marker of HoldRequests, it then blocks until
// Release or Cut is called.
func (p *FaultProxy) holdRequest(data []byte) {
	time.Sleep(time.Duration(p.delay.Load()))
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.counted != nil && bytes.Contains(data, p.counted) {
		p.CountedRequests.Add(1)
	}
	if p.marker == nil || !bytes.Contains(data, p.marker) {
		return
	}
	p.HeldRequests.Add(1)
	for p.marker != nil && !p.isCut {
		p.changed.Wait()
	}
}
