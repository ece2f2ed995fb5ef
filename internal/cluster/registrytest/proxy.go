package registrytest

import (
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// Proxy is a TCP proxy that injects network faults between a process and a server.
type Proxy struct {
	Addr string // the address for the process to dial

	target   string
	listener net.Listener
	wg       sync.WaitGroup

	mu     sync.Mutex
	conns  map[net.Conn]bool
	cut    bool
	frozen chan struct{} // non-nil while frozen; closed by Thaw
	delay  time.Duration // delay of data from the server
}

// NewProxy starts a proxy for the server at the address target. The proxy stops when the test ends.
func NewProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Addr: l.Addr().String(), target: target, listener: l, conns: map[net.Conn]bool{}}
	p.wg.Go(p.accept)
	t.Cleanup(func() {
		l.Close()
		p.Thaw()
		p.Cut()
		p.wg.Wait()
	})
	return p
}

// Break closes all current connections. New connections are still accepted.
func (p *Proxy) Break() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		c.Close()
	}
}

// Cut closes all current connections, and all new ones until Restore is called.
func (p *Proxy) Cut() {
	p.setCut(true)
	p.Break()
}

// Restore undoes Cut.
func (p *Proxy) Restore() { p.setCut(false) }

// Freeze stops forwarding data until Thaw is called, but keeps the connections open.
func (p *Proxy) Freeze() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.frozen == nil {
		p.frozen = make(chan struct{})
	}
}

// Thaw undoes Freeze.
func (p *Proxy) Thaw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.frozen != nil {
		close(p.frozen)
		p.frozen = nil
	}
}

// Delay delays all further data from the server by d.
func (p *Proxy) Delay(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.delay = d
}

func (p *Proxy) setCut(cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = cut
}

func (p *Proxy) accept() {
	for {
		process, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.wg.Go(func() { p.serve(process) })
	}
}

func (p *Proxy) serve(process net.Conn) {
	defer process.Close()
	if !p.track(process) {
		return
	}
	defer p.untrack(process)
	server, err := net.Dial("tcp", p.target)
	if err != nil {
		return
	}
	defer server.Close()
	if !p.track(server) {
		return
	}
	defer p.untrack(server)
	var both sync.WaitGroup
	both.Go(func() { p.forward(server, process, false) })
	both.Go(func() { p.forward(process, server, true) })
	both.Wait()
}

// delayedData is data with the time at which to deliver it.
type delayedData struct {
	bytes []byte
	at    time.Time
}

// forward forwards data in one direction until a connection is closed, and then closes both.
func (p *Proxy) forward(to, from net.Conn, fromServer bool) {
	queue := make(chan delayedData, 1024)
	var writer sync.WaitGroup
	writer.Go(func() { p.deliver(to, queue) })
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if n > 0 {
			queue <- delayedData{append([]byte(nil), buf[:n]...), time.Now().Add(p.delayFor(fromServer))}
		}
		if err != nil {
			break
		}
	}
	close(queue)
	writer.Wait()
	to.Close()
	from.Close()
}

// deliver writes the queued data in order. It drains the queue even if writes fail.
func (p *Proxy) deliver(to io.Writer, queue <-chan delayedData) {
	for l := range queue {
		time.Sleep(time.Until(l.at))
		p.waitUntilThawed()
		// if the connection is broken, the goroutine that reads from it gets an error too
		_, _ = to.Write(l.bytes)
	}
}

func (p *Proxy) delayFor(fromServer bool) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !fromServer {
		return 0
	}
	return p.delay
}

// waitUntilThawed blocks while the proxy is frozen.
func (p *Proxy) waitUntilThawed() {
	p.mu.Lock()
	frozen := p.frozen
	p.mu.Unlock()
	if frozen != nil {
		<-frozen
	}
}

func (p *Proxy) track(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.cut {
		p.conns[c] = true
	}
	return !p.cut
}

func (p *Proxy) untrack(c net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}
