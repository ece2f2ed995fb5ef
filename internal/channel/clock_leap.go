package channel

import (
	"time"

	"gopush/internal/message"
)

// LastLeap describes the IDs that this node has assigned right after it has last started or taken
// over keys. From the returned time on, it has used the IDs from first to last, even if they were
// ahead of its clock.
func (h *Hub) LastLeap() (at time.Time, first, last int64) {
	// Each further message of a key needs a higher ID, so a busy key can exceed the usual offset.
	bound := h.clock.lowerBound.Load()
	return message.IDTime(h.clock.lowerBoundSetAt.Load()), bound + 1, bound + 2*maxLowerBoundOffset
}
