package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A check takes these steps:
//
//  1. Survey the shards: which server answers for each, and which checkpoint does it have?
//  2. Look for this node's latest writes on those servers (witness.go).
//  3. Judge whether Redis may have lost data (verdict.go).
//  4. Store the resulting term in Redis, where the other nodes find it (term.go).
//  5. Enter that term, so that this node's scripts apply its loss and run on its servers.

// checkOnce is like check, but returns errUnconfirmed instead of waiting for other nodes.
func (g *guard) checkOnce(ctx context.Context, wanted *masterState) error {
	shards, err := g.redis.surveyShards(ctx, g.witness.checkpointName)
	if err != nil {
		return err
	}
	g.stop.Store(g.describeStop(shards))
	if wanted != nil && g.redis.pool.isCluster() && !shards.servers().has(wanted) {
		shards = append(shards, shard{server: wanted}) // The server is receiving its first slots.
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

// nothingMissing is the result of findMissing if Redis has all writes. It is below every date.
const nothingMissing = 0

// findMissing returns the date (see witness) of this node's latest write that Redis lacks.
func (g *guard) findMissing(ctx context.Context, shards survey) (missing int64, err error) {
	for _, s := range shards {
		isNew := !g.hasAccepted(s.server)
		date, err := g.witness.findMissing(ctx, &s, isNew)
		if err != nil {
			return 0, err
		}
		isAfterKnownLoss := date > g.redis.term.Load().loss.UpTo
		if isAfterKnownLoss {
			g.log.Info("redis lacks a write of this node", "server", s.server.id(), "write", date,
				"checkpoint", s.checkpoint, "expected_checkpoint", g.witness.checkpoints[s.tag].durable)
		}
		missing = max(missing, date)
	}
	return missing, nil
}

// forgetEmptiedData resets the witness if Redis has lost all its data, and reports whether it has. Such
// a loss needs no place in the term: no outdated record is left, and the new format entry (see
// dataTracker) already has the time of the loss.
func (g *guard) forgetEmptiedData(ctx context.Context, shards survey, missing int64) (wasEmptied bool, err error) {
	if g.redis.pool.isCluster() {
		return false, nil // If one shard is emptied, the others keep their records.
	}

	isSuspect := missing != nothingMissing || !g.hasAccepted(shards[0].server)
	if isSuspect {
		// This brings g.data.Identity up to date.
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

// settle takes the steps 3 to 5. It returns errUnconfirmed if a server still waits for other nodes. The
// argument "missing" is the result of findMissing.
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

// storeNextTerm judges the servers, and brings the stored term up to date. It returns errTermReplaced if
// another node has changed that term meanwhile.
func (g *guard) storeNextTerm(ctx context.Context, shards survey, missing int64) (term, verdict, error) {
	stored, err := g.readTerm(ctx)
	if err != nil {
		return term{}, verdict{}, err
	}
	// If this node knows a later loss, Redis has lost the record of it too, and gets it back.
	next := stored.withLaterLossOf(g.redis.term.Load().term)

	e := evidence{stored: stored, lacksWrite: missing > next.loss.UpTo}
	if !e.lacksWrite {
		e.confirmed = g.confirm(ctx, shards)
	}
	v := g.judge(ctx, shards, e)

	next.servers = v.accepted.update(stored.servers)
	if v.hasNewLoss() {
		if next, err = g.addLoss(ctx, next, missing, v.cause); err != nil {
			return term{}, verdict{}, err
		}
	}
	if next.equals(stored) {
		return next, v, nil
	}
	return next, v, g.replaceTerm(ctx, stored, next)
}

// addLoss returns t with a new loss, which is above all IDs that any node may have assigned.
func (g *guard) addLoss(ctx context.Context, t term, missing int64, cause string) (term, error) {
	read := g.redis.B().Hvals().Key(g.keyspace.limitsName()).Build()
	limits, err := g.redis.pool.do(ctx, read)[0].AsIntSlice()
	if err != nil {
		return t, fmt.Errorf("read the ID limits: %w", err)
	}
	g.data.raiseKnownLimit(slices.Max(append(limits, missing, t.loss.UpTo)))

	now := g.now()
	upTo := g.data.idUpperBound(now)
	t.loss = store.Loss{UpTo: upTo - upTo%message.IDStep, Cause: cause} // rounded to a valid ID
	// The numbers of the lost epochs are unknown. Nodes begin far fewer than one epoch per
	// millisecond, so the Unix time in milliseconds is above them all.
	t.firstEpoch = max(t.firstEpoch+1, now.UnixMilli())
	return t, nil
}

// enter makes the node's scripts apply the loss of t, and admits the servers of the given shards.
func (g *guard) enter(t term, shards survey) {
	own := g.redis.term.Load().term
	g.witness.accept(shards, own.servers)
	if t.loss != own.loss {
		g.data.setLoss(t.loss)
		g.warnOfLoss(t.loss, own)
	}

	// A node admits only the servers that it has checked itself, whichever others t has.
	t.servers = shards.update(own.servers)
	if !t.equals(own) {
		g.redis.term.Store(newTermScripts(t))
	}
}

// warnOfLoss logs a loss that the node's previous term lacked. A starting node does not repeat the
// warning for an old loss.
func (g *guard) warnOfLoss(loss store.Loss, previous term) {
	isStarting := len(previous.servers) == 0
	isRecent := loss.UpTo > message.IDAt(g.now())
	if isRecent || !isStarting {
		g.log.Warn("redis may have lost messages: clients that resume get gap notices", "reason", loss.Cause)
	}
}
