package proof

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"gopush/internal/base/sleep"
)

// The values for FaultKind.MaxRingChanges.
const (
	// MoveOnce is the limit for a fault that stays the same while it lasts. The keys of a node may
	// move to the other nodes, and must then stay there.
	MoveOnce = 1
	// GuessOnce is the limit for a running node that looks to all other nodes as if it had crashed.
	// They take over its keys, and may give them back once when they find that they were wrong.
	GuessOnce = 2
	// ReturnOnce is the limit for a node that fails again and again. The other nodes cannot know
	// after the first failure that more will follow, so the keys may return once and leave again.
	ReturnOnce = 3
)

// A ringState is what the metrics of a node say about its ring.
type ringState struct {
	pid            int // identifies the process, because the counter begins at 0 in each process
	nodes, changes int
}

// ringStates has the ring of each node.
type ringStates map[*Node]ringState

// awaitFullRing waits until every node has all nodes in its ring, so that no change that an earlier
// fault has caused is still to come. It returns nil and no error if ctx ends first.
func (r *run) awaitFullRing(ctx context.Context) (ringStates, error) {
	for deadline := r.ledger.now() + healTimeout; ctx.Err() == nil; sleep.For(ctx, 200*time.Millisecond) {
		states, err := r.readFullRings(ctx)
		if err == nil {
			return states, nil
		}
		if r.ledger.now() > deadline {
			return nil, fmt.Errorf("the ring is incomplete %v after the last fault: %w", healTimeout, err)
		}
	}
	return nil, nil
}

// readFullRings returns the rings of all nodes, or an error if a node is missing from one of them.
func (r *run) readFullRings(ctx context.Context) (ringStates, error) {
	nodes, states := r.cfg.Topology.Nodes, ringStates{}
	for _, n := range nodes {
		state, err := r.readRing(ctx, n)
		if err != nil {
			return nil, err
		}
		if state.nodes != len(nodes) {
			return nil, fmt.Errorf("%s has %d nodes in its ring", n.Name, state.nodes)
		}
		states[n] = state
	}
	return states, nil
}

// recordRingChanges records how often the rings have changed since a fault began. It leaves out the
// nodes that have been restarted.
func (r *run) recordRingChanges(ctx context.Context, faultNumber int, before ringStates, limit int) error {
	most := 0
	for n, old := range before {
		if n.PID() != old.pid {
			continue
		}
		state, err := r.readRing(ctx, n)
		if err != nil {
			return err
		}
		most = max(most, state.changes-old.changes)
	}
	r.logf("a ring has changed %d times", most)
	r.ledger.mu.Lock()
	defer r.ledger.mu.Unlock()
	f := &r.ledger.faults[faultNumber]
	f.ringChanges, f.maxRingChanges = most, limit
	return nil
}

// readRing reads the metrics of a node. The counter of changes misses no change, however brief.
func (r *run) readRing(ctx context.Context, n *Node) (state ringState, err error) {
	metrics, err := r.getOps(ctx, n, "/metrics")
	if err != nil {
		return state, err
	}
	state.pid = n.PID()
	for name, value := range map[string]*int{"gopush_cluster_nodes": &state.nodes, "gopush_cluster_ring_changes_total": &state.changes} {
		_, rest, _ := strings.Cut(metrics, "\n"+name+" ")
		line, _, _ := strings.Cut(rest, "\n")
		if *value, err = strconv.Atoi(line); err != nil {
			return state, fmt.Errorf("read %s of %s: %w", name, n.Name, err)
		}
	}
	return state, nil
}

// checkRingChanges checks that no fault has made keys move back and forth. It leaves out the faults
// that another fault overlaps, because the other fault may have moved the keys.
func (l *Ledger) checkRingChanges(report *Report) {
	for i, f := range l.faults {
		if f.maxRingChanges == 0 || l.isOverlapped(i) {
			continue
		}
		report.Checks["faults against changes of the ring"]++
		report.RingChanges[f.kind] = max(report.RingChanges[f.kind], f.ringChanges)
		if f.ringChanges > f.maxRingChanges {
			report.addFinding(Finding{Unstable, fmt.Sprintf("the ring of a node changed %d times, want at most %d, during %s %.3f-%.3f s",
				f.ringChanges, f.maxRingChanges, f.name, f.from.Seconds(), f.to.Seconds())})
		}
	}
}

// isOverlapped reports whether another fault was active at the same time as the given one.
func (l *Ledger) isOverlapped(faultNumber int) bool {
	for i, other := range l.faults {
		if i != faultNumber && l.faults[faultNumber].overlaps(other.from, other.to) {
			return true
		}
	}
	return false
}
