// Package gatewaytest runs a gateway without a node, for tests of code that needs a gateway.Session.
// Instead of parsing requests, its protocol runs the functions of a test.
package gatewaytest

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/gateway"
	"gopush/internal/message"
)

// patience is how long a test waits for the gateway.
const patience = 15 * time.Second

// A Gateway has one event loop, and stops when its test ends.
type Gateway struct {
	*gateway.Gateway
	Hub *channel.Hub

	t        *testing.T
	protocol *protocol
	addrs    map[gateway.Kind]string
}

// Start starts a hub, which needs only its Store, and a gateway. It sets the keys, the loops and
// the limits of cfg.
func Start(t *testing.T, keys channel.Config, cfg gateway.Config) *Gateway {
	t.Helper()
	keys.Node, keys.StoreTimeout = "n1", time.Minute
	hub, err := channel.Open(t.Context(), keys)
	if err != nil {
		t.Fatal(err)
	}

	cfg.Keys, cfg.Loops, cfg.Engine, cfg.StoreTimeout = hub, 1, gateway.EngineNet, time.Minute
	cfg.Limits = gateway.Limits{MaxKeyBytes: 64, MaxPendingBytes: 1 << 20, MaxPendingMessages: 1000, MaxConnections: 1000, FirstPacketTimeout: time.Hour}
	g := &Gateway{Hub: hub, t: t, protocol: &protocol{next: make(chan *Conn, 1), conns: map[uint64]*Conn{}}, addrs: map[gateway.Kind]string{}}
	if g.Gateway, err = gateway.New(cfg); err != nil {
		t.Fatal(err)
	}

	var running sync.WaitGroup
	running.Go(func() { hub.Run(t.Context()) })
	running.Go(func() { g.Run(t.Context()) })
	t.Cleanup(running.Wait)

	for _, kind := range []gateway.Kind{gateway.Public, gateway.Admin} {
		ln, err := g.Listen(t.Context(), kind, "127.0.0.1:0", nil)
		if err != nil {
			t.Fatal(err)
		}
		ln.Serve(gateway.Service{Protocol: g.protocol, Match: func([]byte) gateway.Match { return gateway.Yes }})
		g.addrs[kind] = ln.Addr().String()
	}
	return g
}

// A Conn is a connection to a Gateway.
type Conn struct {
	// OnJoined gets the outcomes of Step.Join, and reports whether the connection stays. It may be
	// nil.
	OnJoined func(gateway.Session, []gateway.Join) bool
	WasDue   bool // the connection's timer has fired; owned by the event loop

	t      *testing.T
	socket net.Conn
	steps  chan func(gateway.Session, *gateway.Step) // one for each byte that was sent
	closed chan struct{}

	mu     sync.Mutex
	events []string
}

// Connect opens a connection to the listener of the given kind.
func (g *Gateway) Connect(kind gateway.Kind) *Conn {
	g.t.Helper()
	socket, err := net.Dial("tcp", g.addrs[kind])
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { socket.Close() })

	c := &Conn{t: g.t, socket: socket, steps: make(chan func(gateway.Session, *gateway.Step), 1), closed: make(chan struct{})}
	go func() {
		_, _ = io.Copy(io.Discard, socket) // Any error means that the connection has ended.
		close(c.closed)
	}()
	g.protocol.next <- c
	c.Start(func(gateway.Session, *gateway.Step) {})
	return c
}

// Start runs f on the event loop as the connection's next request. It reports whether f has run,
// which it does unless the connection is closed.
func (c *Conn) Start(f func(gateway.Session, *gateway.Step)) bool {
	c.t.Helper()
	done, hasRun := make(chan struct{}), new(atomic.Bool)
	step := func(s gateway.Session, do *gateway.Step) {
		f(s, do)
		hasRun.Store(true)
		close(done)
	}
	select {
	case c.steps <- step:
	case <-c.closed:
		return false
	}

	_, _ = c.socket.Write([]byte{0}) // After a failure, c.closed is closed.
	select {
	case <-done:
	case <-c.closed:
	case <-time.After(patience):
		c.t.Fatal("the gateway does not read the request")
	}
	return hasRun.Load()
}

// Do is like Start, but also waits for the work and the subscriptions that f has started.
func (c *Conn) Do(f func(gateway.Session, *gateway.Step)) {
	c.t.Helper()
	c.Start(f)
	c.IsOpen()
}

// IsOpen waits for the earlier requests, and reports whether the gateway reads a further one.
func (c *Conn) IsOpen() bool {
	c.t.Helper()
	return c.Start(func(gateway.Session, *gateway.Step) {})
}

// Await waits until the function, which runs on the event loop, returns true, or c is closed.
func (c *Conn) Await(isDone func(gateway.Session) bool) {
	c.t.Helper()
	deadline, ok := time.Now().Add(patience), false
	for c.Start(func(s gateway.Session, _ *gateway.Step) { ok = isDone(s) }) && !ok {
		if time.Now().After(deadline) {
			c.t.Fatal("the connection does not reach the expected state")
		}
		time.Sleep(time.Millisecond)
	}
}

// Notef adds an event. The gateway adds "KEY ends: REASON" and "closed: REASON".
func (c *Conn) Notef(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, fmt.Sprintf(format, args...))
}

// Events returns the events since its last call, separated by semicolons.
func (c *Conn) Events() string {
	c.t.Helper()
	c.IsOpen()

	c.mu.Lock()
	defer c.mu.Unlock()
	text := strings.Join(c.events, "; ")
	c.events = nil
	return text
}

// Payloads is the gateway.Encoding for the subscriptions of a Conn.
type Payloads struct{}

// Append implements gateway.Encoding.
func (Payloads) Append(dst []byte, _ string, m *message.Message) []byte {
	return append(dst, m.Payload...)
}

// protocol implements gateway.Protocol.
type protocol struct {
	next  chan *Conn       // the connection that is being opened
	conns map[uint64]*Conn // by number; owned by the event loop
}

func (p *protocol) Read(s gateway.Session, _ []byte, do *gateway.Step) int {
	if p.conns[s.Number()] == nil {
		p.conns[s.Number()] = <-p.next
	}
	step := <-p.conns[s.Number()].steps
	step(s, do)
	return 1
}

func (p *protocol) Joined(s gateway.Session, dst []byte, joins []gateway.Join) ([]byte, bool) {
	c := p.conns[s.Number()]
	return dst, c.OnJoined == nil || c.OnJoined(s, joins)
}

func (p *protocol) Ended(s gateway.Session, dst []byte, key string, why gateway.Reason) ([]byte, bool) {
	p.conns[s.Number()].Notef("%s ends: %v", key, why)
	return dst, true
}

func (p *protocol) Bye(s gateway.Session, dst []byte, why gateway.Reason, _ time.Duration) []byte {
	p.conns[s.Number()].Notef("closed: %v", why)
	return dst
}

func (*protocol) Gap(_ gateway.Session, dst []byte, _ gateway.Gap) ([]byte, bool) { return dst, true }

func (p *protocol) Due(s gateway.Session, _ *gateway.Step) { p.conns[s.Number()].WasDue = true }
