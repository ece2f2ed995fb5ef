package proof

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// The kinds below are for topologies with BreakInside.

// FailDisk makes one or more kinds of file operations fail in a node.
func FailDisk() Kind {
	return Kind{
		Name: "disk errors", Shortest: 50 * time.Millisecond, Longest: 3 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault {
			kinds := []string{"write", "sync", "write,sync", "read", "read,write,sync"}[draw.IntN(5)]
			return ordered(t, draw, kinds+" errors of the disk", "fail "+kinds+" EIO", "fail none")
		},
	}
}

// FillDisk simulates a full disk in a node.
func FillDisk() Kind {
	return Kind{
		Name: "disk full", Shortest: 50 * time.Millisecond, Longest: 4 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault {
			return ordered(t, draw, "full disk", "fail write ENOSPC", "fail none")
		},
	}
}

// SlowDisk delays each sync of a node, by up to twice store_timeout.
func SlowDisk() Kind {
	return Kind{
		Name: "slow syncs", Shortest: 200 * time.Millisecond, Longest: 5 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault {
			by := 5*time.Millisecond + upTo(draw, []time.Duration{100 * time.Millisecond, 4 * time.Second}[draw.IntN(2)])
			return ordered(t, draw, fmt.Sprintf("%v for each sync", by.Round(time.Millisecond)), "slow "+by.String(), "slow 0s")
		},
	}
}

// StallDisk makes the disk of a node hang, sometimes for longer than every timeout.
func StallDisk() Kind {
	return Kind{
		Name: "disk stalled", Shortest: 100 * time.Millisecond, Longest: 5 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault {
			return ordered(t, draw, "disk that stalls", "stall on", "stall off")
		},
	}
}

// SetClock moves the clock of a node and later corrects it. The clock moves back by up to about an
// hour, or forward by up to about most, which must be less than the lifetime of the pushed
// messages.
func SetClock(most time.Duration) Kind {
	return Kind{
		Name: "clock set", Shortest: 100 * time.Millisecond, Longest: 10 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault {
			by := time.Second + upTo(draw, most)
			if draw.IntN(2) == 0 {
				by = -time.Second - upTo(draw, time.Hour)
			}
			by = by.Round(time.Second)
			return ordered(t, draw, fmt.Sprintf("clock set by %v", by), "clock "+by.String(), "clock 0s")
		},
	}
}

// LosePower simulates a power loss of a node and its disk, and restarts the node. Some, all or none
// of the unsynced data survives.
func LosePower() Kind {
	return Kind{
		Name: "power loss", Shortest: 10 * time.Millisecond, Longest: 2 * time.Second,
		New: func(t *Topology, draw *rand.Rand) Fault {
			return &powerLoss{breakable(t, draw), []int{0, 50, 100, draw.IntN(101)}[draw.IntN(4)]}
		},
	}
}

// order is a fault that is injected and healed by commands to the node.
type order struct {
	n                  *Node
	name, begin, ended string
}

func ordered(t *Topology, draw *rand.Rand, name, begin, ended string) Fault {
	return &order{breakable(t, draw), name, begin, ended}
}

// breakable returns a random node of a topology that uses BreakInside.
func breakable(t *Topology, draw *rand.Rand) *Node { return t.Nodes[draw.IntN(len(t.Nodes))] }

func (o *order) Name() string { return o.name + " of " + o.n.Name }

func (o *order) Inject(ctx context.Context) error { return o.n.Order(ctx, o.begin) }

func (o *order) Heal(ctx context.Context) error { return o.n.Order(ctx, o.ended) }

// powerLoss is a fault that simulates a power loss of a node.
type powerLoss struct {
	n       *Node
	percent int
}

func (p *powerLoss) Name() string {
	return fmt.Sprintf("power loss of %s, with %d %% of what is not synced left", p.n.Name, p.percent)
}

// Inject cuts the power. The node may exit before it replies to the command.
func (p *powerLoss) Inject(ctx context.Context) error {
	err := p.n.Order(ctx, fmt.Sprintf("power %d", p.percent))
	p.n.Kill() // Make sure that the node has exited.
	return err
}

func (p *powerLoss) Heal(ctx context.Context) error { return p.n.StartWithRetries(ctx) }
