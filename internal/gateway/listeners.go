package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"gopush/internal/base/trust"
	"gopush/internal/gateway/poll"
)

// Listener is an address that the gateway listens on. It implements net.Listener for an
// http.Server: Accept returns the connections that turned out to speak plain HTTP. The queue of
// these connections is bounded by max_connections.
type Listener struct {
	g         *Gateway
	kind      Kind
	number    uint8 // index in g.listeners
	addr      net.Addr
	keepAlive KeepAlive
	tls       *tls.Config // nil without TLS; set by ListenOn and never changed
	stop      func()      // stops accepting, but leaves connections open
	stopOnce  sync.Once
	trustRule atomic.Pointer[trust.Rule] // if nil, no caller is trusted; see TrustLocal

	services   atomic.Pointer[[]Service]
	webSockets atomic.Pointer[[]webSocketRoute]
	inPlace    atomic.Pointer[inPlaceRoutes]
	http2      atomic.Pointer[Listener] // accepts the HTTP/2 connections; see ServeHTTP2

	mu       sync.Mutex
	nonEmpty sync.Cond
	queue    []net.Conn // guarded by mu
	closed   bool       // guarded by mu
}

// maxListeners is the maximum number of listeners. A connection stores its listener's number in one
// byte, conn.listener.
const maxListeners = 256

// Listen listens on addr for peers of the given kind. If tlsConfig is not nil, every connection
// must use TLS. TLS is never detected automatically.
func (g *Gateway) Listen(ctx context.Context, kind Kind, addr string, tlsConfig *tls.Config) (*Listener, error) {
	socket, err := ListenConfig(kind, SocketOptions{}).Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return g.ListenOn(kind, socket, SocketOptions{}, tlsConfig)
}

// ListenOn is like Listen for a socket that is already listening. The gateway takes ownership of
// the socket. The options must be those that were given to ListenConfig.
func (g *Gateway) ListenOn(kind Kind, socket net.Listener, options SocketOptions, tlsConfig *tls.Config) (*Listener, error) {
	ln := &Listener{g: g, kind: kind, addr: socket.Addr(), keepAlive: options.KeepAlive, tls: tlsConfig, stop: func() {}}
	ln.nonEmpty.L = &ln.mu
	if err := g.listeners.Add(ln); err != nil {
		socket.Close()
		return nil, err
	}
	if !g.cfg.usesEpoll() {
		ln.stop = ln.listenNet(socket)
		return ln, nil
	}
	stop, err := ln.listenEpoll(socket)
	if err != nil {
		return nil, err
	}
	ln.stop = stop
	return ln, nil
}

// listenerSet is the shared part that numbers the listeners.
type listenerSet struct {
	mu  sync.Mutex
	all []*Listener // indexed by Listener.number; guarded by mu
}

// Add gives ln the next number.
func (s *listenerSet) Add(ln *Listener) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) == maxListeners {
		return errors.New("more than 256 addresses")
	}
	ln.number = uint8(len(s.all))
	s.all = append(s.all, ln)
	return nil
}

// All returns the listeners, indexed by their numbers.
func (s *listenerSet) All() []*Listener {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clip(s.all)
}

func (l *loop) listenerOf(c *conn) *Listener { return l.g.listeners.All()[c.listener] }

// Addr returns the address that ln is bound to.
func (ln *Listener) Addr() net.Addr { return ln.addr }

// enqueue queues c for Accept, or closes c if ln is closed.
func (ln *Listener) enqueue(c net.Conn) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	if ln.closed {
		c.Close()
		return
	}
	ln.queue = append(ln.queue, c)
	ln.nonEmpty.Signal()
}

// Accept returns the next connection that speaks HTTP, or net.ErrClosed.
func (ln *Listener) Accept() (net.Conn, error) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	for len(ln.queue) == 0 && !ln.closed {
		ln.nonEmpty.Wait()
	}
	if len(ln.queue) == 0 {
		return nil, net.ErrClosed
	}
	c := ln.queue[0]
	ln.queue[0] = nil
	ln.queue = ln.queue[1:]
	return c, nil
}

// Close makes Accept return net.ErrClosed once the queue is empty. The listening socket belongs to
// the gateway and stays open.
func (ln *Listener) Close() error {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	ln.closed = true
	ln.nonEmpty.Broadcast()
	return nil
}

func (cfg *Config) usesEpoll() bool { return haveEpoll && cfg.Engine != EngineNet }

// SocketOptions apply to all connections of a listener. They are set on the listening socket, from
// which accepted sockets inherit them.
type SocketOptions struct {
	KeepAlive KeepAlive
	// SendBuffer and ReceiveBuffer are the sizes of the kernel's buffers in bytes. With 0, the
	// kernel adapts the size to the connection.
	SendBuffer, ReceiveBuffer int
}

// KeepAlive says which connections of a listener use TCP keep-alive. With the zero value, at least
// the connections without heartbeats use it.
type KeepAlive string

// These values enable or disable TCP keep-alive for all connections of a listener.
const (
	KeepAliveOn  KeepAlive = "on"
	KeepAliveOff KeepAlive = "off"
)

// TCP keep-alive settings: the idle time before the first probe, the time between probes, and the
// number of probes.
const (
	keepAliveIdle     = 300 // seconds
	keepAliveInterval = 30  // seconds
	keepAliveProbes   = 4
)

// clientKeepAlive returns these settings for package net, whose default would wake the radio of an
// idle phone every 15 seconds.
func clientKeepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{
		Enable:   true,
		Idle:     keepAliveIdle * time.Second,
		Interval: keepAliveInterval * time.Second,
		Count:    keepAliveProbes,
	}
}

// ListenConfig returns the configuration for a socket that is given to ListenOn.
func ListenConfig(kind Kind, options SocketOptions) *net.ListenConfig {
	lc := new(net.ListenConfig)
	lc.Control = func(network, address string, socket syscall.RawConn) error {
		if kind == Public {
			if err := poll.LimitUnsent(network, address, socket); err != nil {
				return err
			}
		}
		return options.setBuffers(socket)
	}
	if options.KeepAlive == KeepAliveOff {
		lc.KeepAlive = -1
	} else if kind == Public {
		lc.KeepAliveConfig = clientKeepAlive()
	}
	if kind == Public || options != (SocketOptions{}) {
		// By default, Go listens with multipath TCP. Plain TCP connections that are accepted from
		// such a socket do not inherit all its options, so multipath TCP is turned off. Clients
		// that offer it fall back to TCP.
		lc.SetMultipathTCP(false)
	}
	return lc
}

func (o SocketOptions) setBuffers(socket syscall.RawConn) error {
	var sendErr, receiveErr error
	err := socket.Control(func(fd uintptr) {
		sendErr = setBuffer(syscall.SetsockoptInt, fd, syscall.SO_SNDBUF, o.SendBuffer)
		receiveErr = setBuffer(syscall.SetsockoptInt, fd, syscall.SO_RCVBUF, o.ReceiveBuffer)
	})
	return errors.Join(err, sendErr, receiveErr)
}

// setBuffer sets the size of one buffer, unless size is 0. It is generic because a descriptor has
// another type on Windows.
func setBuffer[FD ~int | ~uintptr](setsockopt func(FD, int, int, int) error, fd uintptr, option, size int) error {
	if size == 0 {
		return nil
	}
	if err := setsockopt(FD(fd), syscall.SOL_SOCKET, option, size); err != nil {
		return fmt.Errorf("set a socket buffer of %d bytes: %w", size, err)
	}
	return nil
}

// Protocols describes each service and WebSocket protocol of ln by its Go type and its path, so
// that a test can find the protocols that it does not cover.
func (ln *Listener) Protocols() (names []string) {
	for _, s := range ln.allServices() {
		names = append(names, fmt.Sprintf("service %T", s.Protocol))
	}
	if all := ln.webSockets.Load(); all != nil {
		for _, route := range *all {
			names = append(names, strings.TrimSpace(fmt.Sprintf("WebSocket %T %s", route.protocol, route.path)))
		}
	}
	return names
}
