package gateway

import (
	"cmp"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/base/pace"
	"gopush/internal/wire/proxy"
)

// limiter is the shared part that counts connections, and enforces max_connections and the limits
// of each address. A connection counts from Admit until Release or Drop, whether a loop or net/http
// serves it.
type limiter struct {
	// These fields are set by newGateway and never change.
	limits   *atomic.Pointer[Limits]
	stats    *Stats
	log      *slog.Logger
	refusals *refusalLog
	loops    *loopSet

	Open      atomic.Int64 // number of open connections, including those handed to net/http
	Assigning atomic.Int64 // connections that are accepted but not in a loop yet
	Addresses addressCounts
	// Unproven holds the connections without a credential; see peers.go. The function that
	// closes one of them must call EndEviction when the descriptor is free.
	Unproven evictionSet

	backends         backendSet
	reserved         atomic.Int64 // connections in the reserve; see limiter_reserve.go
	expectsChallenge atomic.Pointer[func() bool]

	evicting       atomic.Int64 // open connections that are about to be closed in favor of new ones
	lastSample     atomic.Pointer[sample]
	isSampling     atomic.Bool
	acceptFailures pace.Throttle

	// These are the Unix times of the first and the latest request in the current series of
	// requests with conflicting forwarding headers.
	firstConflict, lastConflict atomic.Int64
}

// toleratedUnproven is the number of connections without a credential that are never closed to make
// room. Without this allowance, clients that connect to a full node at the same time would replace
// each other before they could send their credentials.
const toleratedUnproven = 32

// maxInTransition limits the connections in transition. These are connections that are about to be
// closed in favor of others, and accepted connections that cannot be replaced because they are not
// in a loop yet. Each holds a descriptor while it waits for a loop or goroutine to be scheduled.
// Without a limit, a burst of connections would use up all descriptors.
const maxInTransition = 32

// acceptPause is how long accepting pauses when maxInTransition is reached.
const acceptPause = 5 * time.Millisecond

// MayAccept reports whether another connection may be accepted now.
func (lm *limiter) MayAccept() bool { return lm.evicting.Load()+lm.Assigning.Load() < maxInTransition }

// EndEviction records that a connection has been closed in favor of a new one.
func (lm *limiter) EndEviction() { lm.evicting.Add(-1) }

// Admit applies the connection limits to a connection that was just accepted from the given
// address. It returns the origin and the initial state, and reports whether the connection is
// admitted. Admin and ops listeners admit everybody, so that clients cannot lock them out.
func (lm *limiter) Admit(kind Kind, from netip.AddrPort) (o origin, first state, ok bool) {
	lm.stats.Accepted.Add(1)
	if why := lm.admitAddress(&o, kind, from.Addr()); why != 0 {
		lm.stats.Closed[why].Add(1)
		return o, 0, false
	}
	lm.Open.Add(1)
	isProxy := lm.limits.Load().trustsProxy(from.Addr())
	if !lm.findRoom(&o, kind, isProxy) {
		lm.Drop(&o, MaxConnections)
		lm.refusals.Log(MaxConnections, from.String())
		return o, 0, false
	}
	if isProxy {
		return o, expectsProxyHeader, true
	}
	return o, sniffing, true
}

// findRoom reports whether a new connection, which is already counted as open, may stay within
// max_connections or in the reserve.
func (lm *limiter) findRoom(o *origin, kind Kind, isProxy bool) bool {
	if o.place != nil || lm.fitsMaxConnections() || kind != Public || lm.evictFor(o.client) {
		return true
	}
	if isProxy && !lm.backends.isEmpty() {
		return lm.takePlace(o, MaxConnections, reserveSize) // The proxy has yet to name its client.
	}
	return lm.tryReserve(o, MaxConnections)
}

// MakeRoom reports whether a new client from the given address, which is already counted as open,
// may stay. If max_connections is reached, it tries to close another connection.
func (lm *limiter) MakeRoom(from fair.Address) bool {
	return lm.fitsMaxConnections() || lm.evictFor(from)
}

// fitsMaxConnections reports whether a new connection, which is already counted as open, fits
// within max_connections. If necessary, it closes a connection without a credential to make room.
func (lm *limiter) fitsMaxConnections() bool {
	if lm.Open.Load()-lm.evicting.Load()-lm.reserved.Load() <= int64(lm.limits.Load().MaxConnections) {
		return true
	}
	if !lm.Unproven.evictIf(lm.hasSpareUnproven) {
		return false
	}
	lm.evicting.Add(1)
	return true
}

// hasSpareUnproven reports whether a connection that has sent no credential yet may be closed to
// make room. It protects the address of a backend, because a burst of pushes opens many connections
// that are about to send an API key.
func (lm *limiter) hasSpareUnproven(conns *evictable) bool {
	top, count := conns.Top()
	return conns.Len() > toleratedUnproven && (count > reserveSize || !lm.IsBackend(top))
}

// admitAddress is like countAddress, but also tries the reserve, and logs a refusal.
func (lm *limiter) admitAddress(o *origin, kind Kind, a netip.Addr) Reason {
	why := lm.countAddress(o, kind, a)
	if why == 0 || lm.tryReserve(o, why) {
		return 0
	}
	lm.refusals.Log(why, a.String())
	return why
}

// countAddress counts a connection from the given address towards the per-address limits, or
// returns the reason for refusing the connection. The limits do not apply to loopback addresses, to
// trusted proxies, which serve many clients, or to admin and ops listeners.
func (lm *limiter) countAddress(o *origin, kind Kind, a netip.Addr) Reason {
	o.client = fair.AddressOf(a)
	if kind != Public || !a.IsValid() || a.IsLoopback() || lm.limits.Load().trustsProxy(a) {
		return 0
	}
	return lm.countClient(o)
}

// countClient counts a connection towards the limits of o.client, or returns the reason for
// refusing the connection.
func (lm *limiter) countClient(o *origin) Reason {
	limits := lm.limits.Load()
	if limits.MaxPerAddress == 0 && limits.MaxHandshakesPerAddress == 0 {
		return 0
	}
	why := lm.Addresses.add(o.client, limits.MaxPerAddress, limits.MaxHandshakesPerAddress, time.Now())
	o.counted = why == 0
	return why
}

// OriginOf returns the origin that the PROXY header h reports, and the reason if the connection is
// refused. If the proxy's connection had a place in the reserve, OriginOf releases that place, and
// the client needs one of its own.
func (lm *limiter) OriginOf(kind Kind, h *proxy.Header, place *reservePlace) (o origin, why Reason) {
	if !h.Local {
		o = origin{addr: h.Source, forwarded: true}
		why = lm.admitAddress(&o, kind, h.Source.Addr())
	}
	if place == nil {
		return o, why
	}
	place.release()
	if why == 0 && o.place == nil && !lm.tryReserve(&o, MaxConnections) {
		lm.refusals.Log(MaxConnections, h.Source.String())
		return o, MaxConnections
	}
	return o, why
}

// ForwardedFor returns the origin that the headers of r report, or a refusal. The argument "peer"
// is the sender of r. The origin is zero unless the sender is a trusted proxy that forwarded the
// request.
func (lm *limiter) ForwardedFor(r *http.Request, peer netip.Addr) (o origin, refused *Refusal) {
	o, err := lm.limits.Load().forwardedOrigin(r, peer)
	var why Reason
	switch {
	case err != nil:
		// The client may have written either header, so it must gain nothing from the conflict.
		// All such clients share the limits of the zero address.
		lm.noteConflict(peer, err)
		o = origin{forwarded: true}
		why = lm.countClient(&o)
	case o.forwarded:
		why = lm.countAddress(&o, Public, o.addr.Addr())
	}
	if why != 0 {
		lm.refusals.Log(why, cmp.Or(o.addr.Addr(), peer).String())
		return o, tooManyConnections(why)
	}
	return o, nil
}

// conflictSeconds is the longest pause within one series of requests with conflicting forwarding
// headers. After a longer pause, the next such request begins a new series.
const conflictSeconds = 600

// noteConflict records a request with conflicting forwarding headers, and logs the first request of
// each series.
func (lm *limiter) noteConflict(peer netip.Addr, err error) {
	if now := time.Now().Unix(); now-lm.lastConflict.Swap(now) > conflictSeconds {
		lm.firstConflict.Store(now)
		lm.log.Warn("some clients behind a proxy share the limits of one address", "cause", err, "proxy", peer)
	}
}

// HeaderConflict reports whether clients have recently connected with forwarding headers that name
// different addresses, and since when.
func (g *Gateway) HeaderConflict() (since time.Time, isRecent bool) {
	first, last := g.limiter.firstConflict.Load(), g.limiter.lastConflict.Load()
	return time.Unix(first, 0), first != 0 && time.Now().Unix()-last <= conflictSeconds
}

// Uncount removes a connection with origin o from the per-address counts, from the reserve, and
// from limiter.Unproven, the set of connections without a credential.
func (lm *limiter) Uncount(o *origin) {
	if o.counted {
		lm.Addresses.remove(o.client)
		o.counted = false
	}
	if o.place != nil {
		o.place.release()
	}
	lm.Unproven.remove(o.entry)
	o.entry = nil
}

// Release stops counting a connection with origin o, which has been closed or hijacked.
func (lm *limiter) Release(o *origin) {
	lm.Open.Add(-1)
	lm.Uncount(o)
}

// Drop is like Release for a connection that is closed outside a loop. It also counts the reason.
func (lm *limiter) Drop(o *origin, why Reason) {
	lm.Release(o)
	lm.stats.Closed[why].Add(1)
}

// ReportAcceptFailure counts an accept that failed and logs it at most once a second.
func (lm *limiter) ReportAcceptFailure(err error) {
	lm.stats.AcceptFailed.Add(1)
	if lm.acceptFailures.Allow(time.Second) {
		lm.log.Error("accept failed: connections wait until it works; raise the descriptor limit or lower max_connections",
			"err", err, "failed", lm.stats.AcceptFailed.Load(), "open", lm.Open.Load())
	}
}

// addressCounts counts, for each client address, the open connections and the connections made in
// the current second. An address for which both are zero has no entry.
type addressCounts struct {
	mu sync.Mutex
	// open counts the open connections of each address. mu guards this and the following fields.
	open   map[fair.Address]uint32
	recent map[fair.Address]uint32 // connections made in the current second
	second int64                   // the current second, in Unix time
}

// maxRecent limits how many addresses are tracked within one second. Further addresses are not
// rate-limited.
const maxRecent = 1 << 16

// add counts a new connection from the address k and returns 0, or returns the reason for
// refusing the connection. The argument "limit" limits the open connections of k, and "rate" limits
// its new connections per second. For both, 0 means no limit.
func (a *addressCounts) add(k fair.Address, limit, rate int, now time.Time) Reason {
	a.mu.Lock()
	defer a.mu.Unlock()
	if second := now.Unix(); second != a.second {
		a.recent, a.second = nil, second
	}
	if rate > 0 && !a.countRecent(k, uint32(rate)) {
		return AddressRate
	}
	if limit > 0 && a.open[k] >= uint32(limit) {
		return AddressLimit
	}
	a.open = with(a.open, k, a.open[k]+1)
	return 0
}

// countRecent counts a connection from the address k in the current second. It returns false if k
// has already made "rate" connections in this second.
func (a *addressCounts) countRecent(k fair.Address, rate uint32) bool {
	n, known := a.recent[k]
	switch {
	case n >= rate:
		return false
	case known || len(a.recent) < maxRecent:
		a.recent = with(a.recent, k, n+1)
	}
	return true
}

// remove records that a connection from the address k has been closed. The connection must have
// been counted by add.
func (a *addressCounts) remove(k fair.Address) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.open[k]--
	if a.open[k] == 0 {
		a.open = without(a.open, k)
	}
}

// size returns how many addresses have connections.
func (a *addressCounts) size() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return int64(len(a.open))
}
