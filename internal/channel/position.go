package channel

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Position returns an ID for the present moment that belongs to no key. All later pushes get higher
// IDs, so a client without a position can start there.
//
// An idle node does not renew its ID limit, so its own next ID may lie in the past. In a cluster,
// Position returns the current time nevertheless, because other nodes may be taking pushes. It does
// not do so while the store is unreachable, because their IDs may then be behind the time, too.
func (h *Hub) Position() int64 {
	now := h.clock.now()
	position := h.clock.idAt(now)
	switch {
	case h.cfg.Owns == nil:
	case h.clock.isLimitStale(now) && h.reader.isStoreHealthy():
		position = message.IDAt(now)
	default:
		// After a change of owners, this node's IDs can be ahead of the time (see epoch.go). Other
		// nodes may not have noticed the change yet, and still assign lower IDs.
		position = min(position, message.IDAt(now))
	}
	return alignID(position) - message.IDStep
}

// SharedPosition is like Position, but returns an earlier position to allow for other nodes whose
// clocks are behind. That allowance never reaches back before the creation of the store, because a
// client that resumed from such a position would get a gap notice.
func (h *Hub) SharedPosition() int64 {
	moment := h.RecentID()
	if s, ok := h.cfg.Store.(store.Dated); ok {
		moment = max(moment, s.Created())
	}
	return min(h.Position(), moment)
}

const maxSkew = time.Second // how far the clocks of nodes may differ

// RecentID returns an ID that is below those of all later pushes on any node. It allows for clock
// differences of up to a second.
func (h *Hub) RecentID() int64 { return message.IDAt(h.clock.now().Add(-maxSkew)) }

// HighestID returns an upper bound for the IDs that this node has assigned to unstored messages.
// The bound is normally just above Position. It is further away while the store is unreachable and
// IDs have fallen behind the clock, because Position then excludes the reserve of IDs below the ID
// limit.
func (h *Hub) HighestID() int64 { return h.clock.highestAssigned() }

func (r *reader) isStoreHealthy() bool {
	s, ok := r.store.(store.Health)
	return !ok || s.Healthy() == nil
}
