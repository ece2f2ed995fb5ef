package cluster

import (
	"context"
	"maps"
	"sync"
	"time"
)

// A node that crashes soon after each start would make its keys move back and forth. The other
// nodes therefore remember its crashes, and it asks them before it joins. If it is unstable, it
// must first prove that it keeps running.

// These times are in heartbeat intervals.
const (
	unstableBeats  = 60 // a node is unstable if it has crashed twice within this time
	probationBeats = 10 // how long an unstable node must run before it joins
)

// topicUnstable is the inquiry whether the node that the query names is unstable. The answer is
// empty if it is not.
const topicUnstable = "unstable"

// isOnProbation reports whether this node must wait longer before it joins, because another node
// has seen it crash repeatedly. It has already waited for the given time. A node must not wait once
// it has registered, because the other nodes then send it the pushes to its keys.
func (a *admission) isOnProbation(ctx context.Context, waited time.Duration) bool {
	if waited >= probationBeats*a.beat || !a.isAcceptedByOwner() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, a.beat)
	defer cancel()
	isUnstable := a.peers.anySaysYes(ctx, topicUnstable)
	if isUnstable && a.probationLog.Allow(probationBeats*a.beat) {
		a.log.Warn("this node has crashed repeatedly: it waits before it takes keys again", "wait", probationBeats*a.beat)
	}
	return isUnstable
}

// crashHistory remembers when the processes of other nodes have seemed to crash, whether or not
// their keys were taken over.
type crashHistory struct {
	unstableTime time.Duration // unstableBeats as a duration

	mu     sync.Mutex
	byName map[string]lastCrashes
}

// lastCrashes describes the last two crashes of a node.
type lastCrashes struct {
	instance string    // the process that has crashed last
	last     time.Time // when that was noticed
	previous time.Time // zero if only one crash is known
}

// add records a crash of the named node's process, unless it is already known.
func (h *crashHistory) add(name, instance string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if known := h.byName[name]; known.instance != instance {
		h.byName[name] = lastCrashes{instance: instance, last: time.Now(), previous: known.last}
	}
}

// forgetOld forgets the nodes that have not crashed for unstableTime.
func (h *crashHistory) forgetOld() {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.byName, func(_ string, c lastCrashes) bool { return time.Since(c.last) > h.unstableTime })
}

// answerUnstable is the handler of topicUnstable.
func (h *crashHistory) answerUnstable(_ context.Context, name string) ([]string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.byName[name]
	hasCrashedTwice := !c.previous.IsZero()
	return answerYesIf(hasCrashedTwice && c.last.Sub(c.previous) < h.unstableTime)
}
