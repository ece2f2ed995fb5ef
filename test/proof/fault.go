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

// Kind is a type of fault, such as "kill -9". Reports count faults by kind.
type Kind struct {
	Name string
	// Weight is how often this kind is chosen, relative to the others. 0 means 1.
	Weight int
	// Shortest and Longest limit how long the fault is active. Both may be 0 for an instantaneous
	// fault.
	Shortest, Longest time.Duration
	// New returns a fault for a running topology. It must make all choices with draw, so that a
	// seed reproduces the fault.
	New func(t *Topology, draw *rand.Rand) Fault
}

// step is one fault of a schedule.
type step struct {
	after time.Duration // delay after the previous fault, or after the start of the schedule
	lasts time.Duration
	kind  *Kind
	seed  uint64 // seed for the fault's random choices
}

// schedule returns enough faults to fill the duration of one lane, which is a sequence of faults
// that do not overlap. The result depends only on the arguments.
func schedule(seed uint64, kinds []Kind, duration, pause time.Duration) (steps []step) {
	draw := rand.New(rand.NewPCG(seed, 0))
	var weights []*Kind
	for i := range kinds {
		for range max(1, kinds[i].Weight) {
			weights = append(weights, &kinds[i])
		}
	}
	if len(weights) == 0 {
		return nil
	}
	for at := time.Duration(0); at < duration; {
		k := weights[draw.IntN(len(weights))]
		s := step{after: pause/2 + upTo(draw, pause), lasts: k.Shortest, kind: k, seed: draw.Uint64()}
		if k.Longest > k.Shortest {
			s.lasts += upTo(draw, k.Longest-k.Shortest)
		}
		steps = append(steps, s)
		at += s.after + s.lasts
	}
	return steps
}

// upTo returns a random duration below limit, which must be positive.
func upTo(draw *rand.Rand, limit time.Duration) time.Duration {
	return time.Duration(draw.Int64N(int64(limit)))
}
