package redis

import "time"

// checkpointTTL is how long the checkpoints of a node outlive it. After a longer outage of Redis,
// the nodes assume a loss.
const checkpointTTL = 7 * 24 * time.Hour

// A checkpoint is a number that a node keeps raising in one shard, so that a lower number reveals a
// loss. For example, if Redis has acknowledged 200, and a server later has only 150, it has lost
// writes. Each value is the time of its write as a message ID, which the witness calls a date.
//
// A value passes through these stages:
//
//	sent ── Redis has acknowledged it ──────────────────────────────────> durable
//	sent ── a survey has found it ──> pending ── the replicas have it ──> durable
//
// The second line applies with Config.WaitReplicas.
//
// This type holds what the node expects. A survey reads what the servers really have. The methods
// get its result for one shard in s, where s.checkpoint is the server's value, or 0 if it has none.
type checkpoint struct {
	// witness.raiseCheckpoints sets these two fields. guard.describeStop uses them to tell whether
	// the checkpoint was the node's last write.
	sent   int64 // the last value that the node has tried to write
	writes int64 // the value of caller.writes before that attempt

	pending int64 // the value that waits for the replicas, or 0
	// pendingOffset is how many bytes the master had written to its replicas when the survey found
	// the pending value. A replica that has acknowledged that many has the value.
	pendingOffset int64

	durable int64 // the last value that is as safe as an acknowledged message
}

// isLostBy reports whether the server of s has lost the durable value. The argument isNew says that
// this node has not accepted that server yet.
func (c *checkpoint) isLostBy(s *shard, isNew bool) bool {
	if s.checkpoint >= c.durable {
		return false
	}
	// isDirect means that the node has sent INFO directly, because scripts cannot call it. A proxy
	// may then have answered, with the same ID for a new server.
	mayHaveChanged := isNew || s.server.isDirect
	if mayHaveChanged {
		return true
	}
	// An unchanged server may merely have evicted the checkpoint. The dataTracker handles
	// evictions.
	mayBeEvicted := s.checkpoint == 0 && s.server.evicted > 0
	return !mayBeEvicted
}

// rewindTo forgets the values that the master of s does not have, so that a recorded loss is not
// found again.
func (c *checkpoint) rewindTo(s *shard, isNew bool) {
	c.durable = min(c.durable, s.checkpoint)

	// The offset of a pending value means nothing in another history of the data.
	hasGoneBack := s.checkpoint < c.pending || s.server.offset < c.pendingOffset
	if hasGoneBack || isNew {
		c.pending = 0
	}
}

// followReplicas makes the pending value durable once enough replicas have it, and then makes the
// master's current value pending. Unlike WAIT, this does not delay the health check while a replica
// is missing.
func (c *checkpoint) followReplicas(s *shard, replicas int) {
	if s.server.isCached {
		return // The state is from an earlier health check, so its offsets are outdated.
	}
	if c.pending > 0 && s.server.countReplicasAt(c.pendingOffset) >= replicas {
		c.durable = c.pending
		c.pending = 0
	}
	if c.pending == 0 {
		c.pending = s.checkpoint
		c.pendingOffset = s.server.offset
	}
}
