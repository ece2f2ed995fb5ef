package channel

import (
	"time"

	"gopush/internal/message"
)

// LastLeap describes the IDs that this node has assigned right after it has last started or taken
// over keys. From the returned time on, it has used the IDs from first to last, even if they were
// ahead of its clock.
func (h *Hub) LastLeap() (at time.Time, first, last int64) {
	bound := h.clock.lowerBound.Load()
	// New IDs are normally at most maxLowerBoundOffset above the bound. The range is twice as long,
	// because each further message of a busy key needs a higher ID.
	return message.IDTime(h.clock.lowerBoundSetAt.Load()), bound + 1, bound + 2*maxLowerBoundOffset
}
