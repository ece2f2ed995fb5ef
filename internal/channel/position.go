package channel

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Position returns a message ID that stands for the present moment and is valid for any key. IDs
// are timestamps, and all later pushes get higher IDs. So a client that has not received a message
// yet can later resume from this ID.
//
// The result is normally just below the next ID that this node would assign. That ID cannot exceed
// the node's ID limit, a bound that the node saves in the store and raises only when it needs IDs.
// On an idle node, the ID may therefore lie in the past, and a client that resumed from it would
// get old messages that were pushed on other nodes. So an idle cluster node returns the current
// time instead.
//
// The exception is an unreachable store. No node can raise its limit then, so new messages may get
// IDs in the past, and a client that resumed from the current time would skip them.
func (h *Hub) Position() int64 {
	now := h.clock.now()
	position := h.clock.idAt(now)
	switch {
	case h.cfg.Owns == nil:
	case h.clock.isLimitStale(now) && h.reader.isStoreHealthy():
		position = message.IDAt(now)
	default:
		// Message IDs are timestamps, but this node's IDs can jump ahead of the current time when
		// any key changes its owner (see epoch.go). Other nodes may not have noticed the change
		// yet, and still assign lower IDs. A client that resumed from a position in the future
		// would skip their messages, so cap the position at the current time.
		position = min(position, message.IDAt(now))
	}
	return alignID(position) - message.IDStep
}

// SharedPosition is like Position, but returns an ID from about a second earlier, because IDs are
// timestamps and the clocks of other nodes may be behind. It does not go back beyond the time when
// the store was created. A client that resumed from before that time would be told that it may have
// missed messages.
func (h *Hub) SharedPosition() int64 {
	moment := h.RecentID()
	if s, ok := h.cfg.Store.(store.Dated); ok {
		moment = max(moment, s.Created())
	}
	return min(h.Position(), moment)
}

const maxSkew = time.Second // how far the clocks of nodes may differ

// RecentID returns a message ID that is below the IDs of all later pushes on any node. IDs are
// timestamps, and the result lies one second in the past, because the clocks of other nodes may be
// that far behind.
func (h *Hub) RecentID() int64 { return message.IDAt(h.clock.now().Add(-maxSkew)) }

// HighestID returns an upper bound for the IDs that this node has assigned to messages that are
// never stored. The bound is normally just above the result of Position.
//
// The two differ more while the store is unreachable, because the node then cannot raise its ID
// limit (the highest ID that it may assign). Position stops advancing when it is within
// limitReserve of that limit, but messages may still get IDs up to the limit itself.
func (h *Hub) HighestID() int64 { return h.clock.highestAssigned() }

func (r *reader) isStoreHealthy() bool {
	s, ok := r.store.(store.Health)
	return !ok || s.Healthy() == nil
}
