package proof

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/testkit/server"
)

// Flapping returns a kind of fault that injects and heals one fault of the given kind again and
// again, each time for about a second.
func Flapping(kind FaultKind) FaultKind {
	return FaultKind{
		Name: "repeated " + kind.Name, MinDuration: 10 * time.Second, MaxDuration: 15 * time.Second, MaxRingChanges: ReturnOnce,
		New: func(t *Topology, rng *rand.Rand) Fault { return &flappingFault{fault: kind.New(t, rng), rng: rng} },
	}
}

// CrashLoop kills one node again and again. Like a supervisor, it restarts the node each time, and
// does not care whether the node becomes ready.
func CrashLoop() FaultKind {
	kind := Flapping(KillNode())
	kind.New = func(t *Topology, rng *rand.Rand) Fault {
		p := randomNodeProcess(t, rng)
		return &flappingFault{fault: &crashFault{killFault{p}}, rng: rng, restarted: p}
	}
	return kind
}

// flappingFault injects and heals another fault in turn.
type flappingFault struct {
	fault     Fault
	rng       *rand.Rand
	restarted *server.Process // a process that Heal waits for; may be nil

	stop context.CancelFunc
	done chan error
}

func (f *flappingFault) Name() string { return "repeated " + f.fault.Name() }

func (f *flappingFault) Inject(ctx context.Context) error {
	flapping, stop := context.WithCancel(ctx)
	f.stop, f.done = stop, make(chan error, 1)
	pause := func() { sleep.For(flapping, 300*time.Millisecond+randomDuration(f.rng, 1200*time.Millisecond)) }
	err := f.fault.Inject(ctx)
	go func() {
		var err error
		for {
			pause()
			err = errors.Join(err, f.fault.Heal(ctx))
			pause()
			if err != nil || flapping.Err() != nil {
				f.done <- err
				return
			}
			err = f.fault.Inject(ctx)
		}
	}()
	return err
}

func (f *flappingFault) Heal(ctx context.Context) error {
	f.stop()
	if err := <-f.done; err != nil || f.restarted == nil {
		return err
	}
	return f.restarted.StartWithRetries(ctx)
}

// crashFault is like killFault, but Heal waits only briefly for the process to become ready.
type crashFault struct{ killFault }

func (c *crashFault) Heal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = c.p.Start(ctx) // The end of the crash loop reports a process that cannot start.
	return nil
}
