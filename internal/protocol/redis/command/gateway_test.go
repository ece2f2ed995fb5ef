package command_test

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/protocol/redis/command"
	"gopush/internal/store/memory"
	"gopush/internal/wire/resp"
)

// gateway is a minimal stand-in for package gateway. It serves the connections of a server, one
// command at a time.
type gateway struct {
	server *command.Server
	hub    *channel.Hub
	sink   channel.SinkID
	limits resp.Limits

	mu    sync.Mutex // held while a command runs
	conns map[int64]*conn
	next  int64

	postMu sync.Mutex
	posted []post
}

// post is a message for the subscribers of a channel.
type post struct {
	to *channel.Channel
	m  *message.Message
}

// conn is a connection of a gateway. The gateway's lock guards all fields except the socket.
type conn struct {
	net.Conn
	gateway *gateway
	session *command.Session
	subs    map[command.SubscriptionKind]map[string]*channel.Channel
	out     []byte // output that has not been written to the socket yet
	step    command.Step
	wait    *wait // set while the connection is blocked
}

// wait is a blocking read.
type wait struct {
	*command.BlockingRead
	after []int64
	until time.Time // zero means no timeout
	mute  bool      // the reply is suppressed
	done  chan struct{}
}

// serveGateway starts a gateway on a memory store and returns its address.
func serveGateway(t testing.TB) string {
	t.Helper()
	store := memory.New(memory.Config{})
	hub, err := channel.Open(t.Context(), channel.Config{Store: store, StoreTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	g := &gateway{hub: hub, conns: map[int64]*conn{}, limits: resp.Limits{MaxArgs: 1024, MaxArgBytes: 1 << 20, MaxBytes: 2 << 20}}
	g.sink = hub.Attach(g)
	limits := command.Limits{MaxKeyBytes: message.MaxKeyBytes, MaxMessageBytes: 1 << 20, MaxReplyBytes: [2]int{1 << 20, 16 << 20}}
	g.server = command.New(command.Config{
		Keys: hub, Groups: store, Clients: g, Now: time.Now,
		Limits: func() command.Limits { return limits }, NodeInfo: func() command.NodeInfo { return command.NodeInfo{Version: "test"} },
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { hub.Run(ctx) })
	running.Go(func() { g.accept(l) })
	t.Cleanup(func() {
		l.Close()
		cancel()
		running.Wait()
	})
	return l.Addr().String()
}

func (g *gateway) accept(l net.Listener) {
	for {
		socket, err := l.Accept()
		if err != nil {
			return
		}
		g.mu.Lock()
		g.next++
		c := &conn{Conn: socket, gateway: g, subs: map[command.SubscriptionKind]map[string]*channel.Channel{}}
		c.session = g.server.NewSession(g.next, command.Trust{Admin: true, From: localCaller()})
		g.conns[g.next] = c
		g.mu.Unlock()
		go c.serve()
	}
}

func (c *conn) serve() {
	defer c.end()
	in, chunk := []byte(nil), make([]byte, 16<<10)
	for {
		n, err := c.Read(chunk)
		if err != nil {
			return
		}
		in = append(in, chunk[:n]...)
		rest, open := c.executeAll(in)
		if !open {
			return
		}
		in = append([]byte(nil), rest...)
	}
}

// executeAll executes the complete requests at the start of the input. It returns the remaining
// input and reports whether the connection stays open.
func (c *conn) executeAll(in []byte) (rest []byte, open bool) {
	for {
		args, n, err := resp.ParseRequest(nil, in, c.gateway.limits, true)
		switch {
		case err != nil:
			c.Write(c.gateway.server.AppendProtocolError(nil, err))
			return nil, false
		case n == 0:
			return in, true
		}
		in = in[n:]
		if len(args) > 0 && !c.execute(args) {
			return nil, false
		}
	}
}

// execute executes one command and reports whether the connection stays open.
func (c *conn) execute(args [][]byte) bool {
	g := c.gateway
	g.mu.Lock()
	c.out = g.server.Command(c.session, args, c.out, &c.step)
	before := len(c.out)
	c.applyStep(args)
	if c.step.Mute {
		c.out = c.out[:before]
	}
	closes, w := c.step.Kind == command.Close, c.wait
	g.deliver()
	g.wake()
	g.flush()
	g.mu.Unlock()
	if w != nil {
		w.block()
		c.unblock(w)
	}
	return !closes
}

// applyStep applies the command's step.
func (c *conn) applyStep(args [][]byte) {
	g, ctx := c.gateway, context.Background()
	switch c.step.Kind {
	case command.Push:
		c.out = c.step.Answer(c.out, g.hub.Publish(ctx, []message.Push{c.step.Push}), true)
	case command.Work, command.Check:
		var then func(*command.Session)
		c.out, then = c.step.Work(ctx, c.out)
		if then != nil {
			then(c.session)
		}
		if c.step.Kind == command.Check {
			c.out = g.server.Command(c.session, args, c.out, &c.step)
			c.applyStep(args)
		}
	case command.Subscribe:
		for _, name := range c.step.Names {
			c.subscribe(c.step.SubscriptionKind, string(name))
			c.out = c.session.AppendSubscribed(c.out, c.step.SubscriptionKind, false, name)
		}
	case command.Unsubscribe:
		c.unsubscribe(c.step.SubscriptionKind, c.step.Names)
	case command.Reset:
		c.unsubscribeAll()
	case command.Wait:
		c.wait = &wait{BlockingRead: c.step.Wait, after: slices.Clone(c.step.Wait.After), mute: c.step.Mute, done: make(chan struct{})}
		if c.wait.Block > 0 {
			c.wait.until = time.Now().Add(c.wait.Block)
		}
	}
}

func (c *conn) subscribe(kind command.SubscriptionKind, name string) {
	of := c.subs[kind]
	if of == nil {
		of = map[string]*channel.Channel{}
		c.subs[kind] = of
	}
	if of[name] != nil {
		return
	}
	if kind == command.Pattern {
		of[name], _, _ = c.gateway.hub.SubscribePattern(c.gateway.sink, name, 0)
	} else {
		of[name], _, _, _ = c.gateway.hub.Subscribe(c.gateway.sink, name, 0)
	}
	*c.counter(kind)++
}

func (c *conn) counter(kind command.SubscriptionKind) *int32 {
	s := &c.session.Subscriptions
	return map[command.SubscriptionKind]*int32{command.Channel: &s.Channels, command.Shard: &s.Shards, command.Pattern: &s.Patterns}[kind]
}

func (c *conn) unsubscribe(kind command.SubscriptionKind, names [][]byte) {
	if len(names) == 0 {
		for name := range c.subs[kind] {
			names = append(names, []byte(name))
		}
		if len(names) == 0 {
			c.out = c.session.AppendSubscribed(c.out, kind, true, nil)
		}
	}
	for _, name := range names {
		c.drop(kind, string(name))
		c.out = c.session.AppendSubscribed(c.out, kind, true, name)
	}
}

func (c *conn) drop(kind command.SubscriptionKind, name string) {
	ch := c.subs[kind][name]
	switch {
	case ch == nil:
		return
	case kind == command.Pattern:
		c.gateway.hub.UnsubscribePattern(c.gateway.sink, ch)
	default:
		c.gateway.hub.Unsubscribe(c.gateway.sink, ch)
	}
	delete(c.subs[kind], name)
	*c.counter(kind)--
}

// unsubscribeAll ends all subscriptions.
func (c *conn) unsubscribeAll() {
	for kind, of := range c.subs {
		for _, name := range slices.Collect(maps.Keys(of)) {
			c.drop(kind, name)
		}
	}
}

// block waits until the read has a reply or times out.
func (w *wait) block() {
	var up <-chan time.Time
	if !w.until.IsZero() {
		timer := time.NewTimer(time.Until(w.until))
		defer timer.Stop()
		up = timer.C
	}
	select {
	case <-w.done:
	case <-up:
	}
}

// unblock sends the timeout reply, unless w has already ended.
func (c *conn) unblock(w *wait) {
	c.gateway.mu.Lock()
	defer c.gateway.mu.Unlock()
	if c.wait == w {
		c.wait = nil
		if !w.mute {
			c.out = append(c.out, w.TimeoutReply...)
		}
		c.gateway.flush()
	}
}

func (c *conn) end() {
	g := c.gateway
	g.mu.Lock()
	defer g.mu.Unlock()
	c.unsubscribeAll()
	delete(g.conns, c.session.ID())
	c.Close()
}

// byID returns the connections, oldest first.
func (g *gateway) byID() []*conn {
	return slices.SortedFunc(maps.Values(g.conns), func(a, b *conn) int { return cmp.Compare(a.session.ID(), b.session.ID()) })
}

// wake retries all blocking reads.
func (g *gateway) wake() {
	for _, c := range g.byID() {
		if c.wait == nil {
			continue
		}
		before := len(c.out)
		var found bool
		c.out, found = c.wait.Try(context.Background(), c.out, c.wait.after)
		if found {
			if c.wait.mute {
				c.out = c.out[:before]
			}
			close(c.wait.done)
			c.wait = nil
		}
	}
}

// flush writes the pending output of all connections.
func (g *gateway) flush() {
	for _, c := range g.conns {
		if len(c.out) > 0 {
			c.Write(c.out)
			c.out = nil
		}
	}
}

// deliver passes the posted messages to their subscribers.
func (g *gateway) deliver() {
	g.postMu.Lock()
	posted := g.posted
	g.posted = nil
	g.postMu.Unlock()
	for _, p := range posted {
		for _, c := range g.byID() {
			c.deliver(p)
		}
	}
}

func (c *conn) deliver(p post) {
	kind := command.SubscriptionKind(0)
	switch {
	case p.to.IsPattern() && c.subs[command.Pattern][p.to.Key()] == p.to:
		kind = command.Pattern
	case p.to.IsPattern():
		return
	case c.subs[command.Channel][p.to.Key()] != nil:
		kind = command.Channel
	case c.subs[command.Shard][p.to.Key()] != nil:
		kind = command.Shard
	default:
		return
	}
	c.out = c.session.MessageFormat(kind).Append(c.out, p.to.Key(), p.m)
}

func (g *gateway) Post(ch *channel.Channel, _ uint32, m *message.Message) {
	g.postMu.Lock()
	defer g.postMu.Unlock()
	g.posted = append(g.posted, post{ch, m})
}

func (g *gateway) Kick(_ *channel.Channel, _ uint32, _ []uint64, closed chan<- int) { closed <- 0 }
func (g *gateway) DisconnectForGap(*channel.Channel, uint32)                        {}
func (g *gateway) Flush()                                                           {}
func (g *gateway) IsFull() bool                                                     { return false }
func (g *gateway) AwaitRoom()                                                       {}

// VisitClients implements command.Clients. It does not lock g, because it is called by a running
// command, which already holds the lock.
func (g *gateway) VisitClients(_ context.Context, visit func(*command.Client) bool) {
	for _, c := range g.byID() {
		if !visit(&command.Client{ID: c.session.ID(), Session: c.session, Blocked: c.wait != nil, Subscriptions: c.session.Subscriptions}) {
			return
		}
	}
}

func (g *gateway) KillClients(context.Context, func(*command.Client) bool) int { return 0 }
