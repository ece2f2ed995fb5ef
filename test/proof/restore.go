package proof

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// RestoreBackup makes a backup of a node with the embedded store. After a while it kills the node,
// replaces its data with the backup, and starts it again. No other fault may be in force meanwhile.
func RestoreBackup() FaultKind {
	return FaultKind{
		Name: restoreName, MinDuration: 100 * time.Millisecond, MaxDuration: 2 * time.Second,
		New: func(t *Topology, _ *rand.Rand) Fault { return restoreFault{t.Nodes[0]} },
	}
}

const restoreName = "restore from a backup"

// restoreFault is a fault that resets the data of a node to its state at the time of Inject.
type restoreFault struct{ n *Node }

func (r restoreFault) Name() string { return "restore of " + r.n.Name }

func (r restoreFault) file() string { return r.n.Data + ".backup" }

func (r restoreFault) Inject(ctx context.Context) error {
	return r.runCommand(ctx, "backup", r.file(), "--admin", r.n.Admin)
}

func (r restoreFault) Heal(ctx context.Context) error {
	defer os.Remove(r.file())
	r.n.Kill()
	if err := os.RemoveAll(r.n.Data); err != nil {
		return err
	}
	if err := r.runCommand(ctx, "restore", r.file(), "--data", r.n.Data); err != nil {
		return err
	}
	return r.n.StartWithRetries(ctx)
}

func (r restoreFault) runCommand(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, r.n.Binary, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("gopush %s: %w\n%s", args[0], err, out)
	}
	return nil
}

// restoredBetween reports whether the time from a backup to the end of its restore overlaps the
// given period. A failover to a lagging standby counts as a restore. The caller must wait until all
// faults are healed.
func (l *Ledger) restoredBetween(from, to time.Duration) bool {
	return slices.ContainsFunc(l.faults, func(f faultRecord) bool {
		if f.kind == emptyName {
			return from <= f.to
		}
		isRestore := strings.HasPrefix(f.kind, restoreName) || f.kind == lossyFailoverName || strings.HasSuffix(f.kind, laggingSuffix)
		return isRestore && f.from <= to && from <= f.to
	})
}

// mayBeRolledBack reports whether p may have been stored after a backup and before the restore of
// that backup, which would have removed the message.
func (l *Ledger) mayBeRolledBack(p *push) bool {
	if !p.acked {
		return l.restoredBetween(p.startedAt, math.MaxInt64)
	}
	return l.restoredBetween(p.startedAt, p.ackedAt)
}

// mayBeRestored reports whether the message with this push number may have been removed and then
// brought back by a restore. A client that has already received a later message does not receive
// the restored message.
func (c *keyChecker) mayBeRestored(number int) bool {
	return c.key.removesMessages && c.r.ledger.restoredBetween(c.key.pushes[number].startedAt, math.MaxInt64)
}

// restoredSince reports whether the store may have been restored after the message with the given
// ID was pushed, and before the given time. If so, a client that resumes after that ID gets a gap
// notice even if it has missed nothing.
func (c *keyChecker) restoredSince(id int64, before time.Duration) bool {
	var pushed time.Duration
	if w := c.observed[id]; w != nil && w.number >= 0 {
		pushed = c.key.pushes[w.number].startedAt
	}
	return c.r.ledger.restoredBetween(pushed, before)
}
