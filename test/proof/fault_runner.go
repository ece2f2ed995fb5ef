package proof

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/sleep"
)

// startTimeout is how long a node may take to become ready.
const startTimeout = 60 * time.Second

// healTimeout is how long the cluster may take to serve its clients after a fault.
const healTimeout = 2 * startTimeout

// repairTimeout returns how long injecting and healing one fault may take. It is five minutes in a
// run of an hour, because a restarted node may have to wait for a store that loads all data of the
// run, or copies it to a standby.
func (r *run) repairTimeout() time.Duration {
	return healTimeout + r.cfg.Duration/20
}

// longFault is the age from which a fault that is not healed yet delays all new faults. Otherwise,
// one outage of the store after another could keep a restarted node from ever becoming ready.
const longFault = 30 * time.Second

// injectFaults injects and heals the faults of a run until ctx ends. It runs
// Config.ConcurrentFaults schedules at once, and one for Config.OverlappingFaults. Each has one
// fault at a time. If one schedule fails, injectFaults calls abort, which must cancel ctx.
func (r *run) injectFaults(ctx context.Context, abort context.CancelFunc) error {
	kinds := append(slices.Repeat([][]FaultKind{r.cfg.Faults}, r.cfg.ConcurrentFaults), r.cfg.OverlappingFaults)
	errs := make([]error, len(kinds))
	var schedules sync.WaitGroup
	for i := range errs {
		steps := newSchedule(r.cfg.Seed+uint64(i)<<32, kinds[i], r.cfg.Duration, r.cfg.FaultInterval)
		schedules.Go(func() {
			errs[i] = r.runSchedule(ctx, steps)
			if errs[i] != nil {
				abort()
			}
		})
	}
	schedules.Wait()
	return errors.Join(errs...)
}

// runSchedule injects and heals the steps of a schedule.
func (r *run) runSchedule(ctx context.Context, steps []scheduledFault) error {
	for _, s := range steps {
		if sleep.For(ctx, s.delay) != nil || r.access != nil && !r.access.awaitRound(ctx) {
			return nil
		}
		if !r.awaitLongFaults(ctx) {
			return nil
		}
		if err := r.runStep(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// awaitLongFaults waits until no active fault is older than longFault. It reports false if ctx ends
// first.
func (r *run) awaitLongFaults(ctx context.Context) bool {
	isLong := func(f faultRecord) bool { return r.ledger.now()-f.from > longFault }
	for slices.ContainsFunc(r.ledger.activeFaults(), isLong) {
		if sleep.For(ctx, 100*time.Millisecond) != nil {
			return false
		}
	}
	return true
}

// runStep injects one fault, waits for its duration, and heals it. The fault is healed even if ctx
// ends.
func (r *run) runStep(ctx context.Context, s scheduledFault) error {
	f := s.kind.New(r.cfg.Topology, rand.New(rand.NewPCG(s.seed, 0)))
	var before ringStates
	if s.kind.MaxRingChanges > 0 {
		var err error
		before, err = r.awaitFullRing(ctx)
		if err != nil || ctx.Err() != nil {
			return err
		}
	}
	heal, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.duration+r.repairTimeout())
	defer cancel()
	faultNumber := r.ledger.recordFault(s.kind.Name, f.Name())
	r.logf("%s for %v", f.Name(), s.duration.Round(time.Millisecond))
	injected := f.Inject(heal)
	if injected == nil {
		sleep.For(ctx, s.duration)
	}
	if injected == nil && before != nil {
		injected = r.recordRingChanges(heal, faultNumber, before, s.kind.MaxRingChanges)
	}
	healed := f.Heal(heal)
	r.ledger.recordHealed(faultNumber)
	if err := errors.Join(injected, healed); err != nil {
		return fmt.Errorf("%s: %w", f.Name(), err)
	}
	r.logf("healed: %s", s.kind.Name)
	return nil
}
