package gateway

import "testing"

func TestFenceKeepsBackendsOfPublicListeners(t *testing.T) {
	t.Parallel()
	p := newPublisher(t)
	request := "POST /1 HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n"
	public := &Listener{kind: Public, g: p.loop.g}
	p.feed(request)
	p.runUntilIdle()
	protocol := p.loop.protocolOf(p.conn())
	backend := p.loop.add(public, publisherFD+1)
	p.loop.requests.SetProtocol(p.loop, backend, protocol)

	p.loop.g.cfg.MayServe = func() bool { return false }
	p.loop.fence.Check(p.loop)
	if backend.state != open || p.loop.fence.Refuses(p.loop, backend) {
		t.Error("a node that may not serve clients has closed the connection of a backend")
	}
}
