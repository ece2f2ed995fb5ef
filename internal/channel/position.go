package channel

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Position returns a message ID that stands for the present moment and is valid for any key. All
// later pushes get higher IDs, so a client that has not received a message yet can later resume
// from this ID.
//
// The result is normally just below the next ID that this node would assign. On an idle node, that
// ID may lie in the past, because the node does not renew its ID limit (the highest ID that it may
// assign). A client that resumed from there would get old messages that were pushed on other nodes.
// So an idle cluster node uses the current time instead. It does not do so while the store is
// unreachable: no node can renew its limit then, so new messages may get IDs in the past.
func (h *Hub) Position() int64 {
	now := h.clock.now()
	position := h.clock.idAt(now)
	switch {
	case h.cfg.Owns == nil:
	case h.clock.isLimitStale(now) && h.reader.isStoreHealthy():
		position = message.IDAt(now)
	default:
		// After a key has changed its owner, this node's IDs can be ahead of the current time (see
		// epoch.go). Other nodes may not have noticed the change yet, and still assign lower IDs.
		// So the position must not be later than the current time.
		position = min(position, message.IDAt(now))
	}
	return alignID(position) - message.IDStep
}

// SharedPosition is like Position, but returns an ID from about a second earlier, because the
// clocks of other nodes may be behind. It does not go back beyond the time when the store was
// created, because a client that resumed from such an ID would get a gap notice.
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
// The bound is normally just above Position. It is further above while the store is unreachable,
// because the node then cannot raise its ID limit (the highest ID that it may assign). Position
// stops at limitReserve below that limit, but messages may get IDs up to the limit itself.
func (h *Hub) HighestID() int64 { return h.clock.highestAssigned() }

func (r *reader) isStoreHealthy() bool {
	s, ok := r.store.(store.Health)
	return !ok || s.Healthy() == nil
}
