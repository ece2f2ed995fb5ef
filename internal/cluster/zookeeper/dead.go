package zookeeper

import (
	"path"
	"time"
)

// A killed process leaves the znode of its node behind, without children. Web processes of
// gopush-cluster count such a node forever, and pushes to its keys fail. Any gopush node that sees
// such a znode therefore removes it.

const (
	// deadAfter is how long a node that once had a process must be empty before it is removed. The
	// delay allows a restarting process to register.
	deadAfter = 3 * time.Second
	// unusedRereads is the delay for a node that never had a process, in multiples of
	// Config.Reread. A starting comet process of gopush-cluster creates the node's znode first, and
	// exits if it disappears.
	unusedRereads = 3
)

// removeDead removes nodes that have had no process for long enough. It returns the delay until the
// next node is due, or 0 if none is waiting.
func (s *session) removeDead(now time.Time) (again time.Duration) {
	for p, d := range s.dirs {
		if path.Dir(p) != s.r.root || !d.watched || len(d.children) > 0 || p == s.r.node.dir && s.r.node.isWanted() {
			d.empty = time.Time{}
			continue
		}
		if d.empty.IsZero() {
			d.empty = now
		}
		patience := unusedRereads * s.r.c.Reread
		if d.changed {
			patience = deadAfter
		}
		if left := d.empty.Add(patience).Sub(now); left > 0 {
			again = soonest(again, left)
			continue
		}
		d.empty = now // restart the delay in case the removal fails
		s.removeEmpty(d)
	}
	return again
}
