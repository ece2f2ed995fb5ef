package channel

import "math/bits"

// SinkSet describes the work that a call of Hub.Flush must start. It has one bit for each Sink that
// has queued messages to deliver. One more bit, pushesWaiting, means that the hub has queued work
// for the store. If a function returns a SinkSet (usually named "touched"), the caller must pass
// that set to Hub.Flush.
type SinkSet uint64

// pushesWaiting is the bit of a SinkSet that means that pushes are waiting to be stored.
const pushesWaiting SinkSet = 1 << MaxSinks

func (s *SinkSet) add(id SinkID) { *s |= 1 << id }
func (s SinkSet) len() int       { return bits.OnesCount64(uint64(s)) }

// Flush calls Sink.Flush for each sink in the given set. If the set records that pushes are
// waiting, Flush also starts storing them. Storing begins only here, so that the pushes of several
// calls of Hub.Start can be stored in one batch. The caller must not hold the lock of a bucket.
func (h *Hub) Flush(set SinkSet) {
	if set&pushesWaiting != 0 {
		h.startStoring()
		set &^= pushesWaiting
	}
	for ; set != 0; set &= set - 1 {
		h.emitter.sinks[bits.TrailingZeros64(uint64(set))].Flush()
	}
}

// IsFull reports whether the queue of any sink is full. A publisher must then wait, either in
// AwaitRoom or by checking again later.
func (h *Hub) IsFull() bool {
	for _, s := range h.emitter.sinks {
		if s.IsFull() {
			return true
		}
	}
	return false
}

// AwaitRoom waits until each sink in turn has room in its queue.
func (h *Hub) AwaitRoom() {
	for _, s := range h.emitter.sinks {
		s.AwaitRoom()
	}
}
