package channel

import (
	"time"

	"gopush/internal/message"
)

// A leap is a jump of the node's IDs. When a node starts or enters an epoch, it continues above all
// IDs that may have been assigned before (idClock.lowerBound). That can be seconds ahead of its
// clock, so the time in such an ID is later than the time of the push.

// LastLeap returns the time of the latest leap, and the range of IDs that the node may have used
// since then without waiting for its clock. A caller that derives the time of a push from an ID in
// that range must allow that the push happened as early as the leap.
func (h *Hub) LastLeap() (at time.Time, first, last int64) {
	bound := h.clock.lowerBound.Load()
	// New IDs are normally at most maxLowerBoundOffset above the bound. The range is twice as long,
	// because each further message of a busy key needs a higher ID.
	return message.IDTime(h.clock.clockIDAtRaise.Load()), bound + 1, bound + 2*maxLowerBoundOffset
}
