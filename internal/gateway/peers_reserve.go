package gateway

import (
	"net/http"
	"time"
)

// This file keeps clients without an API key out of the reserve; see limiter_reserve.go.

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
