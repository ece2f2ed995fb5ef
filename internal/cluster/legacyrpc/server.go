package legacyrpc

import (
	"net"
	"net/netip"
	"net/rpc"
	"slices"
	"sync"
	"sync/atomic"

	"gopush/internal/trust"
)

// Server serves connections that speak net/rpc.
type Server struct {
	cfg       Config       // set by New, never changed
	rpc       *rpc.Server  // set by New, never changed
	histories atomic.Int64 // payload bytes held by all pending GetPrivate replies
	originals originals
	// roundedID is set once a caller has requested a message ID that is not a multiple of
	// message.MidStep, as comet processes of gopush-cluster do.
	roundedID atomic.Bool

	mu     sync.Mutex
	open   map[*codec]struct{}
	closed bool
	// counts the open connections; incremented under mu, and only before Close
	serves sync.WaitGroup
}

// New returns a Server. The caller must call Close to stop it.
func New(cfg Config) *Server {
	cfg.setDefaults()
	s := &Server{cfg: cfg, rpc: rpc.NewServer(), open: make(map[*codec]struct{}), originals: originals{addrs: cfg.MessageProcesses, log: cfg.Log}}
	for name, service := range map[string]any{"CometRPC": &comet{s}, "MessageRPC": &messages{s}} {
		if err := s.rpc.RegisterName(name, service); err != nil {
			panic(err) // cannot happen, because both services have suitable methods
		}
	}
	return s
}

// Serve answers the calls on conn until the peer closes it or violates the protocol, or Close is
// called. It then closes conn. net/rpc cannot send an API key, so a caller that would need one must
// be in a trusted network.
func (s *Server) Serve(conn net.Conn, from trust.Caller) {
	if !s.admits(conn, from) {
		s.refuse(conn, Untrusted)
		return
	}
	c := newCodec(s, conn, from)
	if why, ok := s.enter(c); !ok {
		s.refuse(conn, why)
		return
	}
	defer s.serves.Done()
	s.rpc.ServeCodec(c)
	s.leave(c)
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
	s.serves.Wait()
	s.originals.close()
}

// admits reports whether the current settings allow the caller on conn to make calls.
func (s *Server) admits(conn net.Conn, from trust.Caller) bool {
	return !from.NeedsKey() || s.trusts(conn.RemoteAddr())
}

// trusts reports whether addr is in a trusted network.
func (s *Server) trusts(addr net.Addr) bool {
	peer, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return false
	}
	ip := peer.Addr().Unmap().WithZone("")
	return slices.ContainsFunc(s.cfg.Settings().TrustedNetworks, func(p netip.Prefix) bool { return p.Contains(ip) })
}

func (s *Server) refuse(conn net.Conn, why Reason) {
	conn.Close()
	s.cfg.Metrics.closed(why)
	if why == Untrusted {
		s.cfg.Log.Debug("net/rpc refused: the peer is in none of trusted_networks", "peer", conn.RemoteAddr())
	}
}

func (s *Server) enter(c *codec) (why Reason, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return Shutdown, false
	case len(s.open) >= s.cfg.MaxConnections:
		return TooMany, false
	}
	s.open[c] = struct{}{}
	s.serves.Add(1)
	s.cfg.Metrics.connections.Inc()
	return "", true
}

func (s *Server) leave(c *codec) {
	s.mu.Lock()
	delete(s.open, c)
	s.mu.Unlock()
	s.cfg.Metrics.connections.Dec()
	s.cfg.Metrics.closed(c.why())
}
