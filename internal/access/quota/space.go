package quota

import "cmp"

// space describes how full a store is. Clients may use the free bytes, except for the reserve:
//
//	|<──────────────────── capacity ────────────────────>|
//	|        used        |<──────────── free ───────────>|
//	|                    |<──── room ─────>|<─ reserve ─>|
//
// The methods take the reserve as a percentage of the capacity.
type space struct {
	free, capacity int64 // a capacity of 0 means no known limit
	isTotal        bool  // the store is the imaginary one of Limiter.spaceForClients
}

// room returns the bytes that clients can still store.
func (s space) room(reserve int) int64 { return s.free - s.capacity/100*int64(reserve) }

// check returns ErrReserve or ErrTotal if there is no room for n more bytes.
func (s space) check(reserve int, n int64) error {
	// Limits.Total holds even without a reserve.
	isLimited := reserve != 0 || s.isTotal
	isSizeKnown := s.capacity != 0
	if !isLimited || !isSizeKnown {
		return nil
	}

	if s.room(reserve) >= n {
		return nil
	}
	if s.isTotal {
		return ErrTotal
	}
	return ErrReserve
}

// spaceEstimate estimates the space between two measurements. Many clients together can publish
// more than the reserve in that time, so everything that is admitted is subtracted immediately. It
// stays subtracted for one more interval, because a measurement may be slightly out of date and
// does not include writes in progress.
type spaceEstimate struct {
	measured       space
	admitted       int64 // bytes admitted since the last measurement
	admittedBefore int64 // bytes admitted in the previous interval
}

// current returns the measured space, less what has been admitted.
func (e *spaceEstimate) current() space {
	s := e.measured
	s.free -= e.admitted + e.admittedBefore
	return s
}

// beginInterval records a new measurement.
func (e *spaceEstimate) beginInterval(measured space) {
	*e = spaceEstimate{measured: measured, admittedBefore: e.admitted}
}

// measure asks the store for its space, and updates everything that depends on it.
func (l *Limiter) measure() {
	limits := l.cfg.Limits()
	free, capacity := l.cfg.Space()
	ofStore := space{free: free, capacity: capacity}
	forClients := l.spaceForClients(ofStore, limits)

	l.others.Store(int64(len(l.cfg.Nodes.Others())))
	l.ledger.setCapacity(cmp.Or(forClients.capacity, assumedCapacity))

	l.mu.Lock()
	l.space.beginInterval(forClients)
	l.mu.Unlock()

	l.report.Store(l.newReport(ofStore, forClients, limits))
}

// spaceForClients returns the space that limits clients: that of the store, or that under
// Limits.Total, whichever leaves less room.
//
// So that the same arithmetic serves both, Limits.Total is described as an imaginary store that
// holds only the data of clients. For example, a Total of 80 MB with a reserve of 20 % becomes a
// store of 100 MB.
func (l *Limiter) spaceForClients(ofStore space, limits Limits) space {
	// With a reserve of 100 %, no capacity would leave room for Total.
	if limits.Total == 0 || limits.Reserve == 100 {
		return ofStore
	}

	capacity := limits.Total * 100 / int64(100-limits.Reserve)
	imaginary := space{free: max(capacity-l.ledger.totalBytes(), 0), capacity: capacity, isTotal: true}

	isStoreTighter := ofStore.capacity > 0 && ofStore.room(limits.Reserve) < imaginary.room(limits.Reserve)
	if isStoreTighter {
		return ofStore
	}
	return imaginary
}
