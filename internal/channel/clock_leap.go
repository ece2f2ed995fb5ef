package channel

import (
	"time"

	"gopush/internal/message"
)

// A leap is a jump of the node's IDs. When a node starts or enters an epoch, it continues above all
// IDs that may have been assigned before (idClock.lowerBound). That can be seconds ahead of its
// clock. Until the clock has caught up, new IDs creep forward in a short range above the bound:
//
//	───────┼────────────────────┼──────────┼═══════════════════┼───────> IDs
//	      now               lowerBound   + 5 ms   new IDs   + 35 ms
//
// The IDs cross that range in about two seconds, and so leave unused IDs between two messages.
// assignBelow needs those for an unstored message that must precede an earlier one.
//
// A leap also moves the start ID of a subscriber that does not resume. Suppose that process A of a
// deploy has just started or returned, and has not noticed process B. The start IDs of A can then
// be about 15 seconds ahead, so B's new messages look older than the subscription. That is the
// exception in docs/reference/guarantees.md#an-instance-that-is-frozen-or-cut-off.
const (
	minLowerBoundOffset     = int64(5 * time.Millisecond / message.IDTick)
	maxLowerBoundOffset     = int64(35 * time.Millisecond / message.IDTick)
	lowerBoundOffsetDivisor = 64 // The IDs advance this many times slower than the clock.
)

// raiseLowerBound ensures that all IDs assigned from now on are above lowerBound.
func (k *idClock) raiseLowerBound(lowerBound int64) {
	k.clockIDAtRaise.Store(message.IDAt(k.now()))
	k.lowerBound.Store(max(k.lowerBound.Load(), lowerBound))
}

// idAboveLowerBound returns how far the IDs have crept at the time "now", or 0 if there is no
// bound.
func (k *idClock) idAboveLowerBound(now time.Time) int64 {
	lowerBound := k.lowerBound.Load()
	if lowerBound == 0 {
		return 0
	}
	elapsed := max(message.IDAt(now)-k.clockIDAtRaise.Load(), 0)
	offset := minLowerBoundOffset + elapsed/lowerBoundOffsetDivisor
	return lowerBound + min(offset, maxLowerBoundOffset)
}

// LastLeap returns the time of the latest leap, and the range of IDs that the node may have used
// since then without waiting for its clock. A caller that derives the time of a push from an ID in
// that range must allow that the push happened as early as the leap.
func (h *Hub) LastLeap() (at time.Time, first, last int64) {
	bound := h.clock.lowerBound.Load()
	// New IDs are normally at most maxLowerBoundOffset above the bound. The range is twice as long,
	// because each further message of a busy key needs a higher ID.
	return message.IDTime(h.clock.clockIDAtRaise.Load()), bound + 1, bound + 2*maxLowerBoundOffset
}
