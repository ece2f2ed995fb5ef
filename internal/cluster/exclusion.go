package cluster

import (
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/cluster/link"
)

// exclusionBeats is how long a node stays excluded after its last refusal.
const exclusionBeats = 10

// exclusion records whether this node is excluded, or kept out. That is so while nodes that own
// keys refuse it, and for exclusionBeats afterwards, because they may only be restarting.
//
// For example, n1 owns all keys, and refuses n2 because n2 has the wrong store. Then n1 restarts.
// If n2 took over meanwhile, it would refuse n1 in turn, and the wrong settings would have won. So
// an excluded node does not join by itself, and other nodes ignore its refusals.
type exclusion struct {
	lastRefusal atomic.Pointer[time.Time] // nil unless this node is excluded
}

func (e *exclusion) isActive() bool { return e.lastRefusal.Load() != nil }

func (e *exclusion) end() { e.lastRefusal.Store(nil) }

// update begins, prolongs or ends the exclusion, as the state of this node's links requires.
func (e *exclusion) update(links []*link.Link, beat time.Duration) {
	now, last := time.Now(), e.lastRefusal.Load()
	switch {
	case slices.ContainsFunc(links, isRefusedByOwner):
		e.lastRefusal.Store(&now)
	case last == nil:
		// Only an owner can begin an exclusion.
	case slices.ContainsFunc(links, isRefusedByNonExcluded):
		// That node owns no keys, but may be a former owner that is restarting.
		e.lastRefusal.Store(&now)
	case now.Sub(*last) >= exclusionBeats*beat:
		e.end()
	}
}

func isRefusedByOwner(l *link.Link) bool {
	reason, joined := l.Refused()
	return reason != nil && joined
}

func isRefusedByNonExcluded(l *link.Link) bool {
	reason, _ := l.Refused()
	return reason != nil && !l.RefusedByExcludedNode()
}
