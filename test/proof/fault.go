package proof

import (
	"context"
	"math/rand/v2"
	"time"
)

// Fault is a temporary failure in a topology. One goroutine injects it once and heals it once.
// Other faults may be active at the same time, even in the same process.
type Fault interface {
	// Name returns a human-readable description, such as "kill -9 of n2".
	Name() string
	// Inject returns when the fault is active.
	Inject(ctx context.Context) error
	// Heal returns when the broken part works again or will recover by itself. It is called even if
	// Inject failed.
	Heal(ctx context.Context) error
}

// FaultKind is a type of fault, such as "kill -9". Reports count faults by kind.
type FaultKind struct {
	Name string
	// Weight is how often this kind is chosen, relative to the other kinds. The default is 1.
	Weight int
	// MinDuration and MaxDuration limit how long the fault is active. Both may be 0 for an
	// instantaneous fault.
	MinDuration, MaxDuration time.Duration
	// MaxRingChanges is how often the ring of a node may change during the fault, if no other fault
	// overlaps it. Each change moves keys to other owners. 0 means that this is not checked.
	MaxRingChanges int
	// New returns a fault for a running topology. It must make all choices with rng, so that a
	// seed reproduces the fault.
	New func(t *Topology, rng *rand.Rand) Fault
}

// scheduledFault is one fault of a schedule.
type scheduledFault struct {
	delay    time.Duration // delay after the previous fault, or after the start of the schedule
	duration time.Duration
	kind     *FaultKind
	seed     uint64 // seed for the fault's random choices
}

// newSchedule returns a random sequence of faults that lasts at least the given duration. The
// faults do not overlap, and the parameter "pause" is the mean time between them. The result
// depends only on the arguments.
func newSchedule(seed uint64, kinds []FaultKind, duration, pause time.Duration) (steps []scheduledFault) {
	rng := rand.New(rand.NewPCG(seed, 0))
	var weights []*FaultKind
	for i := range kinds {
		for range max(1, kinds[i].Weight) {
			weights = append(weights, &kinds[i])
		}
	}
	if len(weights) == 0 {
		return nil
	}
	for at := time.Duration(0); at < duration; {
		k := weights[rng.IntN(len(weights))]
		s := scheduledFault{delay: pause/2 + randomDuration(rng, pause), duration: k.MinDuration, kind: k, seed: rng.Uint64()}
		if k.MaxDuration > k.MinDuration {
			s.duration += randomDuration(rng, k.MaxDuration-k.MinDuration)
		}
		steps = append(steps, s)
		at += s.delay + s.duration
	}
	return steps
}

// randomDuration returns a random duration below limit, which must be positive.
func randomDuration(rng *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(rng.Int64N(int64(limit)))
}
