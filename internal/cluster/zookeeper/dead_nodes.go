package zookeeper

import (
	"path"
	"time"
)

// A killed process leaves the znode of its node behind, without children. Web processes of
// gopush-cluster keep assigning keys to that node forever, and pushes to those keys fail. Every
// gopush node therefore removes the empty znodes of nodes that it finds.

const (
	// deadNodeDelay is how long the znode of a node must be without children before it is removed,
	// if the node once had a process. The delay allows a restarting process to register.
	deadNodeDelay = 3 * time.Second
	// If a node has never had a process, its empty znode is removed after unusedRereads times
	// Config.Reread, instead of after deadNodeDelay. The delay is longer because a starting comet
	// process of gopush-cluster creates the node's znode before it registers, and exits if that
	// znode disappears.
	unusedRereads = 3
)

// removeDeadNodes removes nodes that have had no process for long enough. It returns the delay
// until the next node is due, or 0 if none is waiting.
func (s *session) removeDeadNodes(now time.Time) (nextCheck time.Duration) {
	for _, d := range s.dirs {
		if !s.isAbandoned(d) {
			d.emptySince = time.Time{}
			continue
		}
		if d.emptySince.IsZero() {
			d.emptySince = now
		}
		delay := unusedRereads * s.r.cfg.Reread
		if d.hadChildren {
			delay = deadNodeDelay
		}
		if left := d.emptySince.Add(delay).Sub(now); left > 0 {
			nextCheck = shorterDelay(nextCheck, left)
			continue
		}
		d.emptySince = now // restart the delay in case the removal fails
		s.removeEmpty(d)
	}
	return nextCheck
}

// isAbandoned reports whether d is the znode of a node that is known to have no process.
func (s *session) isAbandoned(d *dir) bool {
	isNode := path.Dir(d.path) == s.r.root
	isKnownToBeEmpty := d.watched && len(d.children) == 0
	isAboutToBeUsed := d.path == s.r.node.dir && s.r.node.isWanted()
	return isNode && isKnownToBeEmpty && !isAboutToBeUsed
}
