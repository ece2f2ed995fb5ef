package redis

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/redis/rueidis"
)

// This file decides whether a restart or failover of Redis has lost data. It uses these terms:
//
//   - A shard is the data of one master, and a survey lists the shards whose servers have answered.
//   - The term is an entry in Redis. It names the servers that have been checked, and the latest loss.
//   - A checkpoint is a number that a node keeps raising in each shard, to recognize older data.
//
// The data of a changed server cannot show that it is complete. So each node looks for its own
// latest writes (see witness). If it finds them, it confirms the server, in a Redis hash that the
// other nodes read. A server that is not confirmed by all nodes after a few seconds is judged
// without them:
//
//	Evidence                                                        Verdict
//	a node misses one of its writes                                 a loss
//	all nodes confirm the server, and one has used its predecessor  no loss
//	the only node finds the checkpoints of its last stop            no loss
//	some node stays silent, and Redis is set up to lose nothing     no loss
//	some node stays silent otherwise, or no node was running        a loss, as a precaution
//
// The guard first calls confirm, and then judge. That gets a finding for each shard from examine,
// which leaves the changed servers to consultNodes, and combines the findings into one verdict.

var confirmScript = newScript("allow-oom", false, []string{"poll", "confirm"})

// confirmationWait is how long a node waits for the other nodes to confirm a server.
const confirmationWait = 2 * time.Second

// waitFor returns confirmationWait for a node that has used the shard before. Any other node waits
// twice as long, so that the others decide first.
func waitFor(hasWatched bool) time.Duration {
	if hasWatched {
		return confirmationWait
	}
	return 2 * confirmationWait
}

// The values of store.Loss.Cause.
const (
	causeMissingWrite = "Redis lacks writes that it had acknowledged, as after a crash, a restore or a failover"
	causeSilentNode   = "Redis has restarted or failed over, and some node could not confirm that it has all writes"
	causeUnwatched    = "Redis has restarted or failed over, and no running node could confirm that it has all writes"
	causeDeclared     = "an operator has declared a loss in Redis"
)

// A verdict says what to do about the servers of a survey.
type verdict struct {
	accepted  survey // the shards that the node may use
	cause     string // why a loss must be recorded first, or ""
	isWaiting bool   // the other shards wait for a confirmation
}

func (v verdict) hasNewLoss() bool { return v.cause != "" }

// evidence is what a node knows about the data, besides the state of the servers.
type evidence struct {
	stored     term
	lacksWrite bool // Redis lacks a write of this node, and no recorded loss covers it
	confirmed  confirmations
}

// certainCause returns the cause of a loss that is known for certain, or "".
func (e evidence) certainCause() string {
	switch {
	case e.lacksWrite:
		return causeMissingWrite
	case e.stored.isLossDeclared:
		return causeDeclared
	}
	return ""
}

// clues help a node to judge the servers of one restart or failover. They must not count for the
// next one, so the guard drops them as soon as no server waits for a confirmation.
type clues struct {
	waits map[string]serverWait // the waits for unconfirmed servers, by their IDs
	// rebooted lists the masters that restarted without losing data while this node was stopped;
	// see laststop.go.
	rebooted serverIDs
	// formerMasters stands in for the term in data of versions before 0.6.0. It is the field
	// "masters" of the format entry (see dataTracker), as it was before this node started.
	formerMasters string
}

func newClues() clues { return clues{waits: map[string]serverWait{}} }

// A finding says what a node has found out about the server of one shard.
type finding int

const (
	isSound       finding = iota // it has all writes, or its losses are recorded
	isNoMaster                   // it is a replica, which the node must not use
	awaitsNodes                  // the other nodes still have time to confirm it
	hadNoWitness                 // it may have lost writes, and no node was running
	hasSilentNode                // it may have lost the writes of a node that stays silent
)

// judge decides whether Redis may have lost data that no recorded loss covers.
func (g *guard) judge(ctx context.Context, shards survey, e evidence) verdict {
	var decided, waiting survey
	precaution := "" // the cause of a loss that is merely possible
	for _, s := range shards {
		switch g.examine(ctx, &s, e) {
		case isSound:
			decided = append(decided, s)
		case hadNoWitness:
			decided = append(decided, s)
			precaution = causeUnwatched
		case hasSilentNode:
			decided = append(decided, s)
			precaution = causeSilentNode
		case awaitsNodes:
			waiting = append(waiting, s)
		case isNoMaster: // It is neither accepted nor awaited.
		}
	}

	cause := cmp.Or(e.certainCause(), precaution)
	if cause == "" {
		return verdict{accepted: decided, isWaiting: len(waiting) > 0}
	}
	// A loss applies to all shards, so a confirmation would gain nothing.
	return verdict{accepted: append(decided, waiting...), cause: cause}
}

// examine applies the first rule that fits the server of s.
func (g *guard) examine(ctx context.Context, s *shard, e evidence) finding {
	m := s.server
	switch {
	case g.hasAccepted(m), e.stored.servers.has(m): // This or another node has checked it before.
		return isSound
	case g.isFirstServer(s, e.stored):
		return isSound
	case m.isReplica:
		return isNoMaster
	case slices.Contains(g.clues.rebooted, m.id()): // It has the checkpoints of this node's last stop.
		return isSound
	case g.isAddedShard(ctx, m, e.stored): // It has replaced no server, so it had nothing to lose.
		return isSound
	}
	return g.consultNodes(s, e.confirmed)
}

// consultNodes judges a master that has replaced another, by the confirmations of the nodes. It
// does not block, but counts the time for which the master has awaited them.
func (g *guard) consultNodes(s *shard, confirmed confirmations) finding {
	// Nodes that have all just started would confirm any server, because they miss no write. So
	// confirmations count only for a node that has watched the shard, that is, has used the former
	// master.
	m, hasWatched := s.server, g.witness.hasWatched(s)
	if hasWatched && confirmed.byAll(m) {
		return isSound
	}

	waited := g.clues.countWait(m)
	switch {
	case waited < waitFor(hasWatched):
		return awaitsNodes
	case !hasWatched:
		return hadNoWitness
	case g.isMeantToKeepWrites(m): // Some node stays silent, so only the setup of Redis can decide.
		return isSound
	}
	return hasSilentNode
}

// isFirstServer reports whether no other server is known to have held the data of s.
func (g *guard) isFirstServer(s *shard, stored term) bool {
	if len(stored.servers) > 0 || g.witness.hasWatched(s) {
		return false
	}
	// Old data has no term, but may name its masters in formerMasters.
	return g.clues.formerMasters == "" || strings.Contains(g.clues.formerMasters, s.server.runID)
}

// isAddedShard reports whether m has joined a Redis Cluster without replacing any master.
func (g *guard) isAddedShard(ctx context.Context, m *masterState, stored term) bool {
	t := g.redis.topology
	if !t.pool.isCluster() || len(stored.servers) == 0 {
		return false
	}
	if m.promotion != "" {
		return false // It was the replica of another master.
	}

	isGone := func(id string) bool {
		return !t.loadMasters().anyMaster(func(other *masterState) bool { return other.id() == id })
	}
	if slices.ContainsFunc(stored.servers, isGone) {
		return false
	}
	// Ask again with fresh states, because a master may have restarted since the last health check.
	t.refreshMasters(ctx)
	return !slices.ContainsFunc(stored.servers, isGone)
}

// isMeantToKeepWrites reports whether Redis is configured so that it normally loses no writes in
// the kind of restart or failover that has made m a master.
func (g *guard) isMeantToKeepWrites(m *masterState) bool {
	if wasReplica := m.promotion != ""; wasReplica {
		return g.redis.waitsForReplicas()
	}
	return m.hasAppendOnlyFile
}

// A serverWait measures how long a node has waited for the other nodes to confirm a server.
type serverWait struct {
	elapsed   time.Duration
	lastCheck time.Time
}

// countWait adds the time since its last call to the wait for m, and returns the total. A long pause
// between two calls hardly counts, because it usually means that Redis did not answer, and then no
// other node could confirm the server either.
func (c *clues) countWait(m *masterState) time.Duration {
	wait, hasBegun := c.waits[m.id()]
	if hasBegun {
		wait.elapsed += min(time.Since(wait.lastCheck), probeInterval)
	}
	wait.lastCheck = time.Now()
	c.waits[m.id()] = wait
	return wait.elapsed
}

// confirmations is the reply of confirm.lua. For each node, it has the IDs of the servers on which that
// node has found its writes, separated by spaces. It is nil if unknown.
type confirmations []string

// byAll reports whether every node has found its writes on m.
func (c confirmations) byAll(m *masterState) bool {
	lacksServer := func(node string) bool { return !slices.Contains(strings.Fields(node), m.id()) }
	return len(c) > 0 && !slices.ContainsFunc(c, lacksServer)
}

// confirm tells the other nodes that the masters of the survey have all writes of this node, and
// returns what all nodes have confirmed. It also updates g.isAlone. The caller must have checked
// that no write is missing.
func (g *guard) confirm(ctx context.Context, shards survey) confirmations {
	masters := slices.DeleteFunc(slices.Clone(shards), func(s shard) bool { return s.server.isReplica })
	if len(masters.servers()) == 0 {
		return nil
	}
	// While no master changes, the checkpoints of this node cover the writes of nodes that have
	// left. Only then may the script forget those nodes.
	isSteady := masters.isComplete() && slices.Equal(masters.servers(), g.ownTerm().servers)
	name := g.keyspace.witnessesName()

	// The digest identifies the previous reply, so that Redis need not send it again.
	reply, err := g.confirmPoll.run(func(digest string) (rueidis.RedisMessage, error) {
		return g.redis.runUnchecked(ctx, confirmScript, name, g.witness.name, masters.servers().String(), formatBool(isSteady), digest).ToMessage()
	})
	if err != nil {
		return nil // No server counts as confirmed.
	}
	all, _ := reply.AsStrSlice() // The poll has checked the type.
	g.isAlone.Store(len(all) == 1)
	return all
}
