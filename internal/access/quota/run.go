package quota

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// measureInterval is the time between two measurements of the store.
const measureInterval = time.Second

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

// logSync logs a failure to maintain the ledger. The store reports its own outages at a higher
// level.
func (l *Limiter) logSync(err error) {
	if err != nil {
		l.cfg.Log.Debug("the space that clients use cannot be updated", "err", err)
	}
}
