// Package trust decides which callers need no API key, and which web pages may read messages. No
// other package makes these decisions.
//
//	listener ─> Rule.Classify(Connection) ─> Caller ─> HTTP, WebSocket, Redis, net/rpc, links
//
// A listener calls Rule.Classify once for each connection, and passes the resulting Caller to the
// connection's protocol. The package does not deal with sockets, API keys or settings.
package trust

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"gopush/internal/wire/proxy"
)

// Rule is a node's policy for local callers. All listeners of the node share it. With the zero
// value, local programs need no API key.
type Rule struct {
	policy  atomic.Int32
	refusal atomic.Pointer[Refusal]
}

// Policy says for what local programs need an API key.
type Policy int32

const (
	KeyNever Policy = iota
	// KeyByDefault requires an API key for everything except metrics and health checks. The operator
	// has not asked for it, so the Rule remembers the first program that it refuses.
	KeyByDefault
	KeyAlways
)

// SetPolicy applies p immediately, even to open connections.
func (r *Rule) SetPolicy(p Policy) { r.policy.Store(int32(p)) }

// Policy returns the argument of the last call of SetPolicy.
func (r *Rule) Policy() Policy { return Policy(r.policy.Load()) }

// Refusal describes a request of a local program that has lacked an API key.
type Refusal struct {
	Request string // such as "a Redis command"; it contains nothing that the program has chosen
	Time    time.Time
}

// FirstRefusal returns the first request that KeyByDefault has refused. It returns nil if there was
// none, or if another policy applies now.
func (r *Rule) FirstRefusal() *Refusal {
	if r.Policy() != KeyByDefault {
		return nil
	}
	return r.refusal.Load()
}

// Connection is what a listener knows about a connection, regardless of its protocol.
type Connection struct {
	Listener  netip.Addr // local address on which the connection was accepted
	Peer      netip.Addr // TCP peer, not the client address that a proxy reports
	Forwarded bool       // whether a proxy has reported that it forwards the connection
}

// Classify returns the caller at the other end of c. The caller is local if both ends of c are
// loopback addresses and the connection is not forwarded. A client address that a proxy reports
// never makes a caller local.
func (r *Rule) Classify(c Connection) Caller {
	if c.Forwarded || !c.Listener.Unmap().IsLoopback() || !c.Peer.Unmap().IsLoopback() {
		return Caller{isForwarded: c.Forwarded}
	}
	return Caller{local: r}
}

// Caller describes how far the program at the other end of a connection is trusted without
// credentials. The zero value is an untrusted caller.
type Caller struct {
	local       *Rule  // nil if the caller is not local
	address     string // for the log
	isForwarded bool
}

// WithAddress returns a copy of c with the given address, "IP:PORT". The address is used only for
// logging.
func (c Caller) WithAddress(address string) Caller {
	c.address = address
	return c
}

// Address returns the address that WithAddress has set.
func (c Caller) Address() string { return c.address }

// IsLocal reports whether the caller is a program on this machine that is not acting as a proxy.
func (c Caller) IsLocal() bool { return c.local != nil }

// IsForwarded reports whether a proxy has brought the caller to a loopback listener.
func (c Caller) IsForwarded() bool { return c.isForwarded }

// NeedsKey reports whether the caller has to send an API key under the current settings.
func (c Caller) NeedsKey() bool { return c.local == nil || c.local.Policy() != KeyNever }

// NeedsKeyToMonitor is like NeedsKey, for metrics and health checks.
func (c Caller) NeedsKeyToMonitor() bool { return c.local == nil || c.local.Policy() == KeyAlways }

// NeedsKeyByDefault reports whether only a default makes the caller need an API key.
func (c Caller) NeedsKeyByDefault() bool { return c.local != nil && c.local.Policy() == KeyByDefault }

// NoteRefusal records that a request of the caller was refused because it had no API key.
func (c Caller) NoteRefusal(request string) {
	if c.NeedsKeyByDefault() && c.local.refusal.Load() == nil {
		c.local.refusal.CompareAndSwap(nil, &Refusal{request, time.Now()})
	}
}

// ForRequest returns the sender of an HTTP request that arrived on the connection of c with the
// headers h. If the headers show that a proxy forwarded the request, the sender is not local.
func (c Caller) ForRequest(h http.Header) Caller {
	if c.local != nil && proxy.Forwarded(h) {
		return Caller{isForwarded: true}
	}
	return c
}

// FromRequest returns the sender of r, whose context must carry the caller of its connection.
func FromRequest(r *http.Request) Caller { return FromContext(r.Context()).ForRequest(r.Header) }

// FromConn returns the Caller that the listener has attached to conn, or an untrusted caller if
// there is none.
func FromConn(conn any) Caller {
	if holder, ok := conn.(interface{ Caller() Caller }); ok {
		return holder.Caller()
	}
	return Caller{}
}

// ConnContext adds the Caller of conn to ctx. Use it as http.Server.ConnContext on loopback
// listeners whose connections net/http accepts itself.
func (r *Rule) ConnContext(ctx context.Context, conn net.Conn) context.Context {
	return NewContext(ctx, r.Classify(Connection{Listener: addrOf(conn.LocalAddr()), Peer: addrOf(conn.RemoteAddr())}))
}

func addrOf(a net.Addr) netip.Addr {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.Addr{}
	}
	return tcp.AddrPort().Addr()
}

type contextKey struct{}

// NewContext returns a copy of ctx that carries c.
func NewContext(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// FromContext returns the caller that ctx carries, or an untrusted caller if there is none.
func FromContext(ctx context.Context) Caller {
	c, _ := ctx.Value(contextKey{}).(Caller)
	return c
}

// AdministratorName returns the name under which a caller of an admin listener is logged. apiKey is
// the name of the caller's API key, or "" if the caller needs none.
func AdministratorName(apiKey string, from Caller) string {
	switch {
	case apiKey != "":
		return apiKey
	case from.IsLocal():
		// Names of API keys contain no spaces, so this name cannot be mistaken for one.
		return "local program"
	}
	return "trusted network"
}
