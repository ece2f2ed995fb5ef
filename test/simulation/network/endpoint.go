package network

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
)

// An Endpoint has the sockets of one process.
type Endpoint struct {
	network     *Network
	host        Host
	isClosed    bool
	hasVanished bool
}

// Attach returns a new endpoint on the host.
func (n *Network) Attach(h Host) *Endpoint { return &Endpoint{network: n, host: h} }

// Host returns the host of the endpoint.
func (e *Endpoint) Host() Host { return e.host }

// Send sends a packet, and calls arrive in a new goroutine when it has reached the host. Packets
// may overtake each other.
func (e *Endpoint) Send(to Host, arrive func()) { e.network.send(packet{e, to, arrive}) }

// Close closes all sockets, as the end of a process does. Data that was written still arrives.
func (e *Endpoint) Close() {
	e.isClosed = true
	for _, c := range slices.Clone(e.network.conns) {
		if c.owner == e {
			c.Close()
		}
	}
}

// Vanish discards all packets of the endpoint from now on, as a power failure does.
func (e *Endpoint) Vanish() { e.hasVanished = true }

// Dial connects to an address that Host.Addr has returned.
func (e *Endpoint) Dial(ctx context.Context, address string) (net.Conn, error) {
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	n, to := e.network, Host(addr.Addr().As4()[3])

	answered := make(chan struct{})
	e.Send(to, func() {
		n.Attach(to).Send(e.host, func() { close(answered) })
	})
	select {
	case <-answered:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	l := n.listeners[addr]
	if l == nil || l.isClosed || l.owner.isClosed || n.Has(Reject, e.host, to) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}

	n.lastPort = max(n.lastPort+1, 1024)
	local, remote := &conn{socket: e.newSocket(n.lastPort)}, &conn{socket: l.owner.newSocket(l.port)}
	local.peer, remote.peer = remote, local
	n.conns = append(n.conns, local, remote)
	l.queue = append(l.queue, remote)
	l.changed.Broadcast()
	return local, nil
}

// Listen binds an address of the endpoint's host.
func (e *Endpoint) Listen(_ context.Context, _, address string) (net.Listener, error) {
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	l := &listener{socket: e.newSocket(addr.Port())}
	e.network.listeners[addr] = l
	return l, nil
}

// listener implements net.Listener.
type listener struct {
	*socket
	queue []*conn
}

func (l *listener) Addr() net.Addr { return l.LocalAddr() }

func (l *listener) Accept() (net.Conn, error) {
	for {
		switch {
		case l.isClosed:
			return nil, net.ErrClosed
		case l.isPastDeadline():
			return nil, os.ErrDeadlineExceeded
		case len(l.queue) > 0:
			c := l.queue[0]
			l.queue = l.queue[1:]
			return c, nil
		}
		l.changed.Wait()
	}
}

func (l *listener) Close() error {
	for _, c := range l.queue {
		c.Close()
	}
	l.close()
	return nil
}
