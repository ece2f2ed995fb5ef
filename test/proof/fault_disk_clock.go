package proof

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// The kinds of faults in this file require a call of Topology.EnableFaultInjection.

// FailDisk makes one or more kinds of file operations fail in a node.
func FailDisk() FaultKind {
	return FaultKind{
		Name: "disk errors", MinDuration: 50 * time.Millisecond, MaxDuration: 3 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault {
			kinds := []string{"write", "sync", "write,sync", "read", "read,write,sync"}[rng.IntN(5)]
			return newCommandFault(t, rng, kinds+" errors of the disk", "fail "+kinds+" EIO", "fail none")
		},
	}
}

// FillDisk simulates a full disk in a node.
func FillDisk() FaultKind {
	return FaultKind{
		Name: "disk full", MinDuration: 50 * time.Millisecond, MaxDuration: 4 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault {
			return newCommandFault(t, rng, "full disk", "fail write ENOSPC", "fail none")
		},
	}
}

// SlowDisk delays each sync of a node, by up to twice store_timeout.
func SlowDisk() FaultKind {
	return FaultKind{
		Name: "slow syncs", MinDuration: 200 * time.Millisecond, MaxDuration: 5 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault {
			by := 5*time.Millisecond + randomDuration(rng, []time.Duration{100 * time.Millisecond, 4 * time.Second}[rng.IntN(2)])
			return newCommandFault(t, rng, fmt.Sprintf("%v for each sync", by.Round(time.Millisecond)), "slow "+by.String(), "slow 0s")
		},
	}
}

// StallDisk makes the disk of a node hang, sometimes for longer than every timeout.
func StallDisk() FaultKind {
	return FaultKind{
		Name: "disk stalled", MinDuration: 100 * time.Millisecond, MaxDuration: 5 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault {
			return newCommandFault(t, rng, "disk that stalls", "stall on", "stall off")
		},
	}
}

// SetClock moves the clock of a node and later corrects it. The clock moves back by up to about an
// hour, or forward by up to about the given limit. The limit must be less than the lifetime of the
// pushed messages, which would otherwise expire early.
func SetClock(limit time.Duration) FaultKind {
	return FaultKind{
		Name: "clock set", MinDuration: 100 * time.Millisecond, MaxDuration: 10 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault {
			by := time.Second + randomDuration(rng, limit)
			if rng.IntN(2) == 0 {
				by = -time.Second - randomDuration(rng, time.Hour)
			}
			by = by.Round(time.Second)
			return newCommandFault(t, rng, fmt.Sprintf("clock set by %v", by), "clock "+by.String(), "clock 0s")
		},
	}
}

// LosePower simulates a power loss of a node and its disk, and restarts the node. Some, all or none
// of the unsynced data survives.
func LosePower() FaultKind {
	return FaultKind{
		Name: "power loss", MinDuration: 10 * time.Millisecond, MaxDuration: 2 * time.Second,
		New: func(t *Topology, rng *rand.Rand) Fault {
			return &powerLossFault{randomNode(t, rng), []int{0, 50, 100, rng.IntN(101)}[rng.IntN(4)]}
		},
	}
}

// commandFault is a fault that is injected and healed by commands to the node.
type commandFault struct {
	n                                *Node
	name, injectCommand, healCommand string
}

func newCommandFault(t *Topology, rng *rand.Rand, name, begin, ended string) Fault {
	return &commandFault{randomNode(t, rng), name, begin, ended}
}

// randomNode returns a random node of a topology that uses EnableFaultInjection.
func randomNode(t *Topology, rng *rand.Rand) *Node { return t.Nodes[rng.IntN(len(t.Nodes))] }

func (o *commandFault) Name() string { return o.name + " of " + o.n.Name }

func (o *commandFault) Inject(ctx context.Context) error {
	return o.n.SendFaultCommand(ctx, o.injectCommand)
}

func (o *commandFault) Heal(ctx context.Context) error {
	return o.n.SendFaultCommand(ctx, o.healCommand)
}

// powerLossFault is a fault that simulates a power loss of a node.
type powerLossFault struct {
	n       *Node
	percent int
}

func (p *powerLossFault) Name() string {
	return fmt.Sprintf("power loss of %s, with %d %% of what is not synced left", p.n.Name, p.percent)
}

// Inject cuts the power. The node may exit before it replies to the command.
func (p *powerLossFault) Inject(ctx context.Context) error {
	err := p.n.SendFaultCommand(ctx, fmt.Sprintf("power %d", p.percent))
	p.n.Kill() // Make sure that the node has exited.
	return err
}

func (p *powerLossFault) Heal(ctx context.Context) error { return p.n.StartWithRetries(ctx) }
