package gateway

import (
	"net"
	"net/http"
	"net/netip"
	"slices"

	"gopush/internal/base/fair"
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
// yet (peers_unproven.go), or that count towards the limits of their address.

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
