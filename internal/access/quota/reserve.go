package quota

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// measureInterval is the time between two measurements of the store.
const measureInterval = time.Second

// spaceEstimate estimates the free space of the store between two measurements. Many clients
// together can publish more than the reserve in that time, so everything that is admitted is
// subtracted at once. It stays subtracted for one more interval, because a measurement may be
// slightly out of date and does not include writes in progress.
type spaceEstimate struct {
	free, capacity int64 // from the last measurement; a capacity of 0 means no known limit
	isTotal        bool  // free and capacity describe Limits.Total, which is tighter than the store

	admitted       int64 // bytes admitted since the last measurement
	admittedBefore int64 // bytes admitted in the previous interval
}

// room returns the bytes that clients can still store above the reserve, which is a percentage of
// the capacity.
func (s *spaceEstimate) room(reserve int) int64 {
	return s.free - s.admitted - s.admittedBefore - s.capacity/100*int64(reserve)
}

// check returns ErrReserve or ErrTotal if less than the reserve is free after n more bytes.
func (s *spaceEstimate) check(reserve int, n int64) error {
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

// Load measures the store and reads the ledger. Call it before the node serves clients, so that a
// restart gives nobody a new share. If the store fails, Run reads the ledger later.
func (l *Limiter) Load(ctx context.Context) {
	l.measure() // The weights of samples depend on the capacity.
	ctx, cancel := context.WithTimeout(ctx, l.cfg.StoreTimeout)
	defer cancel()
	l.logSync(l.keeper.load(ctx))
	l.measure() // Limits.Total depends on the ledger.
}

// Run measures the free space of the store and maintains the ledger until ctx ends.
func (l *Limiter) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { l.maintainLedger(ctx) })

	before := &Report{}
	for range sleep.NowAndTicks(ctx, measureInterval) {
		l.forgetRefusals()
		l.measure()
		l.logChanges(before, l.Report())
		before = l.Report()
	}
}

// maintainLedger keeps the ledger in step with the store until ctx ends, and then saves the last
// samples.
func (l *Limiter) maintainLedger(ctx context.Context) {
	for range sleep.NowAndTicks(ctx, syncInterval) {
		l.logSync(l.keeper.sync(ctx))
	}

	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), syncInterval)
	defer cancel()
	l.logSync(l.keeper.save(last))
}

// logChanges logs when all clients, or one of them, reach a limit.
func (l *Limiter) logChanges(before, now *Report) {
	switch {
	case errors.Is(now.Refusal, before.Refusal):
		// Nothing has changed. This includes the case that both errors are nil.
	case now.Refusal == nil:
		l.cfg.Log.Info("clients can publish again")
	case errors.Is(now.Refusal, ErrTotal):
		l.cfg.Log.Warn("clients cannot publish: they have stored as much as client_store_bytes allows; delete messages or raise the setting")
	default:
		l.cfg.Log.Warn("clients cannot publish: the rest of the store is reserved for backends; delete messages, enlarge the store or lower backend_reserve",
			"free", now.Free, "capacity", now.Capacity)
	}
	for _, use := range now.AtLimit() {
		wasAtLimit := slices.ContainsFunc(before.AtLimit(), func(u OwnerUse) bool { return u.Owner == use.Owner })
		if !wasAtLimit {
			l.cfg.Log.Warn("a client has used up its share of the store", "client", use.Owner, "bytes", use.Bytes, "share", now.Share)
		}
	}
}

// logSync logs a failure to maintain the ledger. The store reports its own outages at a higher level.
func (l *Limiter) logSync(err error) {
	if err != nil {
		l.cfg.Log.Debug("the space that clients use cannot be updated", "err", err)
	}
}

// measure asks the store for its space, and updates the report.
func (l *Limiter) measure() {
	limits := l.cfg.Limits()
	var store spaceEstimate
	store.free, store.capacity = l.cfg.Space()
	space := l.applyTotal(store, limits)
	l.others.Store(int64(len(l.cfg.Nodes.Others())))
	l.ledger.setCapacity(cmp.Or(space.capacity, assumedCapacity))

	l.mu.Lock()
	// A new interval begins, and the bytes of the last one stay subtracted; see spaceEstimate.
	admitted := l.space.admitted
	l.space = space
	l.space.admittedBefore = admitted
	l.mu.Unlock()

	l.report.Store(l.newReport(store, space, limits))
}

// applyTotal returns the space that limits clients: that of the store, or that under Limits.Total,
// whichever leaves less room. So that the same arithmetic serves both, Limits.Total is described as
// an imaginary store that holds only the data of clients. For example, a Total of 80 MB with a
// reserve of 20 % becomes a store of 100 MB.
func (l *Limiter) applyTotal(store spaceEstimate, limits Limits) spaceEstimate {
	// With a reserve of 100 %, no capacity would leave room for Total.
	if limits.Total == 0 || limits.Reserve == 100 {
		return store
	}

	total := spaceEstimate{capacity: limits.Total * 100 / int64(100-limits.Reserve), isTotal: true}
	total.free = max(total.capacity-l.ledger.totalBytes(), 0)

	isStoreTighter := store.capacity > 0 && store.room(limits.Reserve) < total.room(limits.Reserve)
	if isStoreTighter {
		return store
	}
	return total
}
