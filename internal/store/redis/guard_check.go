package redis

import (
	"context"
	"errors"
	"fmt"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A check finds out whether Redis has lost writes. Its result is a term: the masters that may be
// used, and the latest loss. Redis stores one term for all nodes, and each node keeps its own copy,
// which its scripts contain. For example, a node finds the master B in place of A, and B lacks its
// latest write. The node then replaces the term {A, no loss} with {B, a loss up to now}, first in
// Redis and then in its own copy. A check takes these steps:
//
//  1. surveyShards asks which server answers for each shard, the data of one master.
//  2. findMissing looks there for this node's latest writes, which the witness remembers. One of them
//     is the checkpoint, a number that the node keeps raising in each shard.
//  3. decideNextTerm judges whether Redis may have lost data (verdict.go). A node that finds all its
//     writes confirms the servers: it tells the other nodes, which may be waiting for that.
//  4. storeNextTerm stores the resulting term in Redis, where the other nodes find it (term.go).
//  5. enter updates the node's own copy. The servers in that copy are accepted: this node's scripts
//     may run on them, and apply the term's loss.

// checkOnce is like check, but returns errUnconfirmed instead of waiting for other nodes.
func (g *guard) checkOnce(ctx context.Context, wanted *masterState) error {
	shards, err := g.redis.surveyShards(ctx, g.witness.checkpointName)
	if err != nil {
		return err
	}
	g.stop.Store(g.describeStop(shards)) // in case the node stops before the next check

	// A master that is receiving its first slots has no shard yet, so the survey has missed it.
	if wanted != nil && g.redis.pool.isCluster() && !shards.servers().has(wanted) {
		shards = append(shards, shard{server: wanted})
	}

	missing, err := g.findMissing(ctx, shards)
	if err != nil {
		return err
	}
	wasEmptied, err := g.forgetEmptiedData(ctx, shards, missing)
	if err != nil {
		return err
	}
	if wasEmptied {
		return g.settle(ctx, shards, nothingMissing)
	}
	return g.settle(ctx, shards, missing)
}

// ownTerm returns this node's copy of the term.
func (g *guard) ownTerm() term { return g.redis.term.Load().term }

// nothingMissing is the result of findMissing if Redis has all writes. It is below every date.
const nothingMissing = 0

// findMissing returns the date of this node's latest write that Redis lacks. A date is the time of
// a write as a message ID, so a recorded loss covers the write if Loss.UpTo is at least its date.
func (g *guard) findMissing(ctx context.Context, shards survey) (missing int64, err error) {
	for _, s := range shards {
		isNew := !g.hasAccepted(s.server)
		date, err := g.witness.findMissing(ctx, &s, isNew)
		if err != nil {
			return 0, err
		}
		isAfterKnownLoss := date > g.ownTerm().loss.UpTo
		if isAfterKnownLoss {
			g.log.Info("redis lacks a write of this node", "server", s.server.id(), "write", date,
				"checkpoint", s.checkpoint, "expected_checkpoint", g.witness.checkpoints[s.tag].durable)
		}
		missing = max(missing, date)
	}
	return missing, nil
}

// forgetEmptiedData resets the witness if Redis has lost all its data, and reports whether it has.
// Such a loss needs no place in the term, because no outdated record is left. Emptied data also
// gets a new format entry (see dataTracker), which has a random identity and the time of the loss.
func (g *guard) forgetEmptiedData(ctx context.Context, shards survey, missing int64) (wasEmptied bool, err error) {
	if g.redis.pool.isCluster() {
		return false, nil // If one shard is emptied, the others keep their records.
	}

	// Read the identity again if anything suggests a change.
	isSuspect := missing != nothingMissing || !g.hasAccepted(shards[0].server)
	if isSuspect {
		if err := g.readFormat(ctx); err != nil && !isReply(err) {
			return false, err
		}
	}
	identity := g.data.Identity()
	if identity == g.identity {
		return false, nil
	}

	g.identity = identity
	g.witness.forget()
	return true, nil
}

// settle takes the steps 3 to 5. It returns errUnconfirmed if a server still waits for other nodes.
// The argument "missing" is the result of findMissing.
func (g *guard) settle(ctx context.Context, shards survey, missing int64) error {
	next, v, err := g.storeNextTerm(ctx, shards, missing)
	for errors.Is(err, errTermReplaced) { // Another node was faster, so begin again from its term.
		next, v, err = g.storeNextTerm(ctx, shards, missing)
	}
	if err != nil {
		return err
	}

	g.enter(next, v.accepted)
	g.witness.raiseCheckpoints(ctx, v.accepted)
	if v.isWaiting {
		return errUnconfirmed
	}
	g.clues = newClues()
	return nil
}

// storeNextTerm judges the servers, and brings the stored term up to date. It returns
// errTermReplaced if another node has changed that term meanwhile.
func (g *guard) storeNextTerm(ctx context.Context, shards survey, missing int64) (term, verdict, error) {
	stored, err := g.readTerm(ctx)
	if err != nil {
		return term{}, verdict{}, err
	}
	next, v, err := g.decideNextTerm(ctx, stored, shards, missing)
	if err != nil {
		return term{}, verdict{}, err
	}
	if next.equals(stored) {
		return next, v, nil
	}
	return next, v, g.replaceTerm(ctx, stored, next)
}

// decideNextTerm returns the term that must follow the stored one, and the verdict on which it
// rests.
func (g *guard) decideNextTerm(ctx context.Context, stored term, shards survey, missing int64) (term, verdict, error) {
	// If this node knows a later loss, Redis has lost the record of it too, and gets it back.
	next := stored.withLaterLossOf(g.ownTerm())

	e := evidence{stored: stored, lacksWrite: missing > next.loss.UpTo}
	if !e.lacksWrite { // A node that misses a write must not confirm the servers.
		e.confirmed = g.confirm(ctx, shards)
	}
	v := g.judge(ctx, shards, e)

	next.servers = v.accepted.update(stored.servers)
	if !v.hasNewLoss() {
		return next, v, nil
	}
	next, err := g.addLoss(ctx, next, missing, v.cause)
	return next, v, err
}

// addLoss returns t with a new loss. Nobody knows which messages are gone, so the loss covers all
// IDs that any node may have assigned.
func (g *guard) addLoss(ctx context.Context, t term, missing int64, cause string) (term, error) {
	// Each node saves in Redis the highest ID that it may assign. Redis may have lost the latest of
	// these limits too, so the missing write and the previous loss count as well.
	read := g.redis.B().Hvals().Key(g.keyspace.limitsName()).Build()
	limits, err := g.redis.pool.do(ctx, read)[0].AsIntSlice()
	if err != nil {
		return t, fmt.Errorf("read the ID limits: %w", err)
	}
	highest := max(missing, t.loss.UpTo)
	for _, limit := range limits {
		highest = max(highest, limit)
	}
	g.data.raiseKnownLimit(highest)

	now := g.now()
	upTo := g.data.idUpperBound(now)
	t.loss = store.Loss{UpTo: upTo - upTo%message.IDStep, Cause: cause} // rounded to a valid ID

	// A loss begins a new epoch (see store.Epochs), whose number must be above those of the lost
	// epochs. Nodes begin far fewer than one epoch per millisecond, so the Unix time in
	// milliseconds is enough.
	t.firstEpoch = max(t.firstEpoch+1, now.UnixMilli())
	return t, nil
}

// enter updates the node's own term. It gets the loss of t, and the servers of the given shards.
func (g *guard) enter(t term, shards survey) {
	own := g.ownTerm()
	g.witness.accept(shards, own.servers)
	if t.loss != own.loss {
		g.data.setLoss(t.loss)
		g.warnOfLoss(t.loss, own)
	}

	// A node accepts only the servers that it has checked itself, whichever others t has.
	t.servers = shards.update(own.servers)
	if !t.equals(own) {
		g.redis.term.Store(newTermScripts(t))
	}
}

// warnOfLoss logs a loss that the node's previous term lacked. A starting node does not repeat the
// warning for an old loss.
func (g *guard) warnOfLoss(loss store.Loss, previous term) {
	isStarting := len(previous.servers) == 0
	isRecent := loss.UpTo > message.IDAt(g.now()) // A new loss reaches a few seconds into the future.
	if isRecent || !isStarting {
		g.log.Warn("redis may have lost messages: clients that resume get gap notices", "reason", loss.Cause)
	}
}
