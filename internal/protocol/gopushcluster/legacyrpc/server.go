package legacyrpc

import (
	"net"
	"net/netip"
	"net/rpc"
	"slices"
	"sync"
	"sync/atomic"

	"gopush/internal/base/trust"
)

// Server serves connections that speak net/rpc.
type Server struct {
	cfg              Config       // set by New, never changed
	rpc              *rpc.Server  // set by New, never changed
	historyBytes     atomic.Int64 // payload bytes held by all pending GetPrivate replies
	messageProcesses messageProcessClient
	// roundedID is set once a caller has requested a message ID that is not a multiple of
	// message.IDStep, as comet processes of gopush-cluster do.
	roundedID atomic.Bool

	mu     sync.Mutex
	open   map[*codec]struct{}
	closed bool
	// serving counts the open connections. It is incremented with mu held, and only before Close.
	serving sync.WaitGroup
}

// New returns a Server. The caller must call Close to stop it.
func New(cfg Config) *Server {
	cfg.setDefaults()
	s := &Server{
		cfg:              cfg,
		rpc:              rpc.NewServer(),
		open:             make(map[*codec]struct{}),
		messageProcesses: messageProcessClient{addrs: cfg.MessageProcesses, log: cfg.Log},
	}
	for name, service := range map[string]any{"CometRPC": &cometService{s}, "MessageRPC": &messageService{s}} {
		if err := s.rpc.RegisterName(name, service); err != nil {
			panic(err) // cannot happen, because both services have suitable methods
		}
	}
	return s
}

// Serve answers the calls on conn until the peer closes it or violates the protocol, or Close is
// called. It then closes conn. net/rpc cannot send an API key, so if the listener requires API
// keys, the caller must be in a trusted network.
func (s *Server) Serve(conn net.Conn, from trust.Caller) {
	if !s.isAllowed(conn, from) {
		from.NoteRefusal("a connection for net/rpc")
		s.refuse(conn, Untrusted)
		return
	}
	c := newCodec(s, conn, from)
	if reason, ok := s.addConn(c); !ok {
		s.refuse(conn, reason)
		return
	}
	defer s.serving.Done()
	s.rpc.ServeCodec(c)
	s.removeConn(c)
}

// Close stops reading calls, waits until the calls in progress are answered, and returns when every
// Serve has ended. Later calls of Serve refuse their connection.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	for c := range s.open {
		c.in.stop()
	}
	s.mu.Unlock()
	s.serving.Wait()
	s.messageProcesses.close()
}

// isAllowed reports whether the current settings allow the caller on conn to make calls.
func (s *Server) isAllowed(conn net.Conn, from trust.Caller) bool {
	return !from.NeedsKey() || s.isTrusted(conn.RemoteAddr())
}

// isTrusted reports whether addr is in a trusted network.
func (s *Server) isTrusted(addr net.Addr) bool {
	peer, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return false
	}
	ip := peer.Addr().Unmap().WithZone("")
	return slices.ContainsFunc(s.cfg.Settings().TrustedNetworks, func(p netip.Prefix) bool { return p.Contains(ip) })
}

func (s *Server) refuse(conn net.Conn, reason Reason) {
	conn.Close()
	s.cfg.Metrics.countClose(reason)
	if reason == Untrusted {
		s.cfg.Log.Debug("net/rpc refused: the peer is in none of trusted_networks", "peer", conn.RemoteAddr())
	}
}

func (s *Server) addConn(c *codec) (reason Reason, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return Shutdown, false
	case len(s.open) >= s.cfg.MaxConnections:
		return TooMany, false
	}
	s.open[c] = struct{}{}
	s.serving.Add(1)
	s.cfg.Metrics.connections.Inc()
	return "", true
}

func (s *Server) removeConn(c *codec) {
	s.mu.Lock()
	delete(s.open, c)
	s.mu.Unlock()
	s.cfg.Metrics.connections.Dec()
	s.cfg.Metrics.countClose(c.closeReason())
}

// callLimiter limits the number of calls in progress on a connection, and the total size of their
// requests. The total is an overestimate: to avoid tracking the size of each call, it is not
// reduced when a call ends, but only reset to zero when no call is in progress.
type callLimiter struct {
	mu        sync.Mutex
	callEnded sync.Cond // signalled when a call ends
	calls     int
	bytes     int
}

func newCallLimiter() *callLimiter {
	g := new(callLimiter)
	g.callEnded.L = &g.mu
	return g
}

// acquire waits until one more call may be read.
func (g *callLimiter) acquire() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.calls >= maxCalls || g.calls > 0 && g.bytes >= maxInFlightBytes {
		g.callEnded.Wait()
	}
	if g.calls == 0 {
		g.bytes = 0
	}
	g.calls++
}

// addBytes counts request bytes of a call in progress.
func (g *callLimiter) addBytes(bytes int) {
	g.mu.Lock()
	g.bytes += bytes
	g.mu.Unlock()
}

func (g *callLimiter) release() {
	g.mu.Lock()
	g.calls--
	g.mu.Unlock()
	g.callEnded.Signal()
}
