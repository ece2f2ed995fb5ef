package quota

import (
	"context"
	"time"
)

// measureInterval is the time between two measurements of the store.
const measureInterval = time.Second

// spaceEstimate estimates the free space of the store between two measurements. Many clients
// together can publish more than the reserve in that time, so everything that is admitted is
// subtracted at once. It stays subtracted for one more interval, because a measurement may be
// slightly out of date and does not include writes in progress.
type spaceEstimate struct {
	free, capacity int64 // from the last measurement; a capacity of 0 means no known limit

	admitted       int64 // bytes admitted since the last measurement
	admittedBefore int64 // bytes admitted in the previous interval
}

// tryUse subtracts n bytes and reports true, unless that would leave less than the reserve, which
// is a percentage of the capacity.
func (s *spaceEstimate) tryUse(n int64, reserve int) bool {
	if s.isBelowReserve(reserve, s.admitted+s.admittedBefore+n) {
		return false
	}
	s.admitted += n
	return true
}

// isBelowReserve reports whether less than the reserve is free after n more bytes are stored.
func (s *spaceEstimate) isBelowReserve(reserve int, n int64) bool {
	return reserve > 0 && s.capacity > 0 && s.free-n < s.capacity/100*int64(reserve)
}

// Run measures the free space of the store until ctx ends. It logs when the reserve is reached.
func (l *Limiter) Run(ctx context.Context) {
	ticker := time.NewTicker(measureInterval)
	defer ticker.Stop()
	for wasReached := false; ; {
		s, reached := l.measure()
		switch {
		case reached && !wasReached:
			l.cfg.Log.Warn("clients cannot publish: the rest of the store is reserved for backends; delete messages, enlarge the store or lower backend_reserve",
				"free", s.free, "capacity", s.capacity)
		case wasReached && !reached:
			l.cfg.Log.Info("clients can publish again")
		}
		wasReached = reached
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// measure asks the store for its space, and reports whether the reserve has been reached.
func (l *Limiter) measure() (s spaceEstimate, reached bool) {
	reserve := l.cfg.Limits().Reserve
	if reserve > 0 {
		s.free, s.capacity = l.cfg.Space()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s.admittedBefore = l.space.admitted
	l.space = s
	return s, s.isBelowReserve(reserve, 0)
}
