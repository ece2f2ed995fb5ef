package gateway

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/base/trust"
	"gopush/internal/wire/proxy"
)

// The origin of a connection is the address of its peer. If the peer is in trusted_proxies, the
// origin is the client address that the proxy reports:
//
//	accept ─┬─ from a trusted proxy ─> PROXY header ─┐
//	        └─ from any other peer ──────────────────┴─> limits of the address ─> first bytes
//
//	WebSocket handshake from a trusted proxy ─> X-Forwarded-For or Forwarded ─> limits
//
// A loop stores the origin only for connections that are forwarded, that have not sent a credential
// yet, or that count towards the limits of their address.

// peers is the part of a loop that knows where connections come from, and whether they have sent a
// credential. It owns their origins.
type peers struct {
	origins map[uint32]origin // by connection index; only for connections with a non-zero origin
}

// IsForwarded reports whether a proxy forwards c for a client.
func (ps *peers) IsForwarded(c *conn) bool { return ps.origins[c.index].forwarded }

// origin records where a connection comes from.
type origin struct {
	// addr is the client address that a proxy has reported. It is invalid if the connection is
	// direct or the proxy does not know the address.
	addr      netip.AddrPort
	forwarded bool // a proxy forwards the connection for a client
	counted   bool // the connection is counted in limiter.Addresses
	// hasProxyHeader means that the HTTP request which opened the connection has come through a
	// proxy. Unlike with the field "forwarded", that proxy need not be trusted.
	hasProxyHeader bool
	// client is the address that per-address limits use. It is kept only if the field "counted" or
	// "entry" is set.
	client fair.Address
	// entry is the connection's entry in limiter.Unproven. It is nil once the client has sent a
	// credential or subscribed.
	entry *evictionEntry
	place *reservePlace // nil unless the connection is in the reserve for backends
}

// trustsProxy reports whether a peer with the given address is trusted to report client addresses.
func (l *Limits) trustsProxy(a netip.Addr) bool {
	return slices.ContainsFunc(l.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(a) })
}

// forwardedOrigin returns the origin that the headers of r report, without counting it. The origin
// is zero unless peer, the sender of r, is a trusted proxy that has forwarded the request.
func (l *Limits) forwardedOrigin(r *http.Request, peer netip.Addr) (origin, error) {
	if !l.trustsProxy(peer) {
		return origin{}, nil
	}
	client, forwarded, err := proxy.Client(peer, r.Header, l.trustsProxy)
	if err != nil || !forwarded {
		return origin{}, err
	}
	return origin{addr: netip.AddrPortFrom(client, 0), forwarded: true}, nil
}

// SetOrigin stores the origin of c, unless it holds no information.
func (ps *peers) SetOrigin(c *conn, o origin) {
	if !o.counted && o.entry == nil {
		o.client = fair.Address{}
	}
	if o != (origin{}) {
		ps.origins = with(ps.origins, c.index, o)
	}
}

// NoteProxyHeader records that the HTTP request which has opened c came through a proxy.
func (ps *peers) NoteProxyHeader(c *conn) {
	o := ps.origins[c.index]
	o.hasProxyHeader = true
	ps.SetOrigin(c, o)
}

// TakeOrigin removes the origin of c from the loop and returns it. The connection still counts
// towards the limits of its address until limiter.Uncount is called.
func (ps *peers) TakeOrigin(c *conn) origin {
	o := ps.origins[c.index]
	ps.origins = without(ps.origins, c.index)
	return o
}

// AddrText returns the address that c comes from, for logs and clients.
func (ps *peers) AddrText(l *loop, c *conn) string {
	if a := ps.AddrPort(l, c); a.IsValid() {
		return a.String()
	}
	return "unknown"
}

// AddrPort returns the address of c's client. The result is invalid if the address is not known.
func (ps *peers) AddrPort(l *loop, c *conn) netip.AddrPort {
	if o, ok := ps.origins[c.index]; ok && (o.forwarded || o.addr.IsValid()) {
		return unmapped(o.addr)
	}
	return unmapped(l.engine(c).peerAddr(c))
}

func unmapped(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

// remote returns the client address of nc, whose origin is o.
func (o *origin) remote(nc net.Conn) net.Addr {
	if !o.forwarded {
		return nc.RemoteAddr()
	}
	if !o.addr.IsValid() {
		return unknownAddr{}
	}
	return net.TCPAddrFromAddrPort(o.addr)
}

// unknownAddr stands for a client address that the proxy did not report.
type unknownAddr struct{}

func (unknownAddr) Network() string { return "tcp" }
func (unknownAddr) String() string  { return "unknown" }

// Address returns the client address that per-address limits use for c.
func (ps *peers) Address(l *loop, c *conn) fair.Address {
	if o, ok := ps.origins[c.index]; ok && o.client != (fair.Address{}) {
		return o.client
	}
	return fair.AddressOf(ps.AddrPort(l, c).Addr())
}

// RemoveOrigin removes the origin of c, which no longer counts towards the limits of its address.
func (ps *peers) RemoveOrigin(l *loop, c *conn) {
	o := ps.TakeOrigin(c)
	l.g.limiter.Uncount(&o)
}

// TrustLocal sets the rule that decides which callers of ln need no API key. Without a rule, all
// callers need an API key.
func (ln *Listener) TrustLocal(rule *trust.Rule) { ln.trustRule.Store(rule) }

// Caller returns the trust information about the peer of c. All protocols get it from here and do
// not make trust decisions of their own.
func (ps *peers) Caller(l *loop, c *conn) trust.Caller {
	return ps.applyTrustRule(l, c).WithAddress(ps.AddrText(l, c))
}

func (ps *peers) applyTrustRule(l *loop, c *conn) trust.Caller {
	ln := l.listenerOf(c)
	rule := ln.trustRule.Load()
	if rule == nil {
		return trust.Caller{}
	}
	at, _ := ln.addr.(*net.TCPAddr)
	peer := unmapped(l.engine(c).peerAddr(c))
	if at == nil || !peer.IsValid() {
		return trust.Caller{}
	}
	return rule.Classify(trust.Connection{Listener: at.AddrPort().Addr(), Peer: peer.Addr(), Forwarded: ps.origins[c.index].forwarded})
}

// IsForwarded reports whether the client has come through a proxy, trusted or not.
func (s Session) IsForwarded() bool {
	o := s.l.peers.origins[s.c.index]
	return o.forwarded || o.hasProxyHeader
}

// Address returns the address under which the client counts towards per-address limits: its IPv4
// address or its IPv6 /64 network. Behind a trusted proxy, the address is the one that the proxy
// has forwarded.
func (s Session) Address() fair.Address { return s.l.peers.Address(s.l, s.c) }

// A connection is unproven until it sends a credential, or subscribes on a node that requires none.
// When max_connections is reached, each new connection, on any listener, replaces an unproven one.
// The gateway picks the address with the most unproven connections and closes the oldest of them. A
// well-behaved client is proven long before that could affect it. An HTTP/2 connection becomes
// unproven again when its last subscriber has left.
//
//	accept ─> unproven ─┬─ subscribes, sends an API key or token, or may push ─> proven
//	                    └─ closed in favor of a newer connection

// SetUnproven replaces the origin of c with o, and registers c as a connection without a
// credential. Until Prove is called, c may be closed to make room for a new connection.
func (ps *peers) SetUnproven(l *loop, c *conn, o origin) {
	ps.RemoveOrigin(l, c)
	id := c.id
	c.flags |= isUnproven
	if o.place != nil {
		ps.SetOrigin(c, o) // Closing a connection in the reserve would make no room.
		return
	}
	o.entry = l.g.limiter.Unproven.add(o.client, func() {
		l.do(func(l *loop) {
			if c := l.find(id); c != nil && c.flags&isUnproven != 0 {
				l.close(c, MaxConnections)
			}
			l.removeEnded()
			l.g.limiter.EndEviction()
		})
	})
	ps.SetOrigin(c, o)
}

// addUnproven registers c as a connection without a credential. Until Prove is called, c may be
// closed to make room for a new connection.
func (c *httpConn) addUnproven() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entry != nil || c.isClosed.Load() || c.subscribers.Load() > 0 || c.origin.place != nil {
		return
	}
	c.entry = c.g.limiter.Unproven.add(c.origin.client, func() {
		go func() {
			// Close the socket first, so that sending the TLS close alert cannot block.
			c.socket.Close()
			c.Close()
			c.g.limiter.EndEviction()
		}()
	})
}

// Prove records that the client of c has sent a credential or subscribed. It removes c from
// limiter.Unproven, the connections that are closed first to make room.
func (ps *peers) Prove(l *loop, c *conn) {
	if c.flags&isUnproven == 0 {
		return
	}
	c.flags &^= isUnproven
	if s := c.stream(); s != nil {
		s.Prove()
	}
	o := ps.TakeOrigin(c)
	l.g.limiter.Unproven.remove(o.entry)
	o.entry = nil
	ps.SetOrigin(c, o)
	l.memory.Update(c)
}

// Prove records that the peer of c has sent a valid credential. It removes c from limiter.Unproven,
// the connections that are closed first to make room.
func (c *httpConn) Prove() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.g.limiter.Unproven.remove(c.entry)
	c.entry = nil
}

// Clients without an API key are kept out of the reserve; see limiter_reserve.go.

// Place returns the place of c in the reserve, or nil if c is within the limits.
func (ps *peers) Place(c *conn) *reservePlace { return ps.origins[c.index].place }

// LimitTrial closes c if it is in the reserve and does not send an API key in time.
func (ps *peers) LimitTrial(l *loop, c *conn) {
	place, id := ps.Place(c), c.id
	if !place.isOnTrial() {
		return
	}
	l.after(l.g.Limits().FirstPacketTimeout, func(l *loop) {
		if c := l.find(id); c != nil && place.isOnTrial() {
			l.close(c, place.why)
		}
	})
}

// limitTrial is like peers.LimitTrial, for a connection of net/http.
func (c *httpConn) limitTrial() {
	if c.origin.place.isOnTrial() {
		time.AfterFunc(c.g.Limits().FirstPacketTimeout, c.endTrial)
	}
}

// endTrial closes c if it is in the reserve and has not sent an API key.
func (c *httpConn) endTrial() {
	if place := c.origin.place; place.isOnTrial() {
		c.closeFor(place.why)
	}
}

// ProveBackend is like Prove for a peer that has sent an API key, or a signature of a backend. Its
// address may then use the reserve. A protocol should repeat the call every few minutes.
func (s Session) ProveBackend() {
	if s.c.kind() == Public {
		s.l.g.limiter.NoteBackend(s.Address(), s.l.peers.Place(s.c))
	}
	s.Prove()
}

// ProveBackend is like Session.ProveBackend.
func (c *httpConn) ProveBackend() {
	if c.kind == Public {
		c.g.limiter.NoteBackend(c.origin.client, c.origin.place)
	}
	c.Prove()
}

// checkReserve returns a refusal if r must not subscribe because its connection is in the reserve.
// On the connection of a proxy, an earlier API key may have come from another client.
func (g *Gateway) checkReserve(r *http.Request) *Refusal {
	c, _ := r.Context().Value(httpConnKey{}).(*httpConn)
	if c == nil || c.origin.place == nil {
		return nil
	}
	if place := c.origin.place; place.isOnTrial() || g.Limits().trustsProxy(requestPeer(r)) {
		return place.refusal()
	}
	return nil
}
