package proof

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"time"
)

// RestoreBackup makes a backup of a node with the embedded store. After a while it kills the node,
// replaces its data with the backup, and starts it again. No other fault may be in force meanwhile.
func RestoreBackup() Kind {
	return Kind{
		Name: restoreName, Shortest: 100 * time.Millisecond, Longest: 2 * time.Second,
		New: func(t *Topology, _ *rand.Rand) Fault { return restored{t.Nodes[0]} },
	}
}

const restoreName = "restore from a backup"

// restored is a node whose data goes back to the moment of Inject.
type restored struct{ n *Node }

func (r restored) Name() string { return "restore of " + r.n.Name }

func (r restored) file() string { return r.n.Data + ".backup" }

func (r restored) Inject(ctx context.Context) error {
	return r.command(ctx, "backup", r.file(), "--admin", r.n.Admin)
}

func (r restored) Heal(ctx context.Context) error {
	defer os.Remove(r.file())
	r.n.Kill()
	if err := os.RemoveAll(r.n.Data); err != nil {
		return err
	}
	if err := r.command(ctx, "restore", r.file(), "--data", r.n.Data); err != nil {
		return err
	}
	return r.n.StartWithRetries(ctx)
}

func (r restored) command(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, r.n.Binary, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("gopush %s: %w\n%s", args[0], err, out)
	}
	return nil
}

// restoredBetween reports whether the time from a backup to the end of its restore overlaps the
// given period. The caller must wait until all faults are healed.
func (l *Ledger) restoredBetween(from, to time.Duration) bool {
	return slices.ContainsFunc(l.faults, func(f injected) bool {
		return f.kind == restoreName && f.from <= to && from <= f.to
	})
}

// mayBeRolledBack reports whether p may have been stored between a backup and its restore.
func (l *Ledger) mayBeRolledBack(p *push) bool {
	if !p.acked {
		return l.restoredBetween(p.begun, math.MaxInt64)
	}
	return l.restoredBetween(p.begun, p.done)
}

// mayBeRevived reports whether a restore may have brought back a message that had been removed.
// Clients whose position is already past that message do not receive it.
func (c *check) mayBeRevived(number int) bool {
	return c.key.fleeting && c.r.ledger.restoredBetween(c.key.pushes[number].begun, math.MaxInt64)
}

// restoredSince reports whether the store may have been restored after the message with the ID mid
// was pushed, and before the given time. A client at that position gets a gap notice even if it has
// missed nothing.
func (c *check) restoredSince(mid int64, before time.Duration) bool {
	var pushed time.Duration
	if w := c.seen[mid]; w != nil && w.number >= 0 {
		pushed = c.key.pushes[w.number].begun
	}
	return c.r.ledger.restoredBetween(pushed, before)
}
