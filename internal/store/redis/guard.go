package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
	"gopush/internal/store"
)

// A restart or a failover can take Redis back in time, and the client library reconnects without
// telling the store. But Redis neither saves nor replicates its cache of scripts, and the text of
// each script names the masters that the node has checked (see termScripts). So any other server
// refuses the node's calls, and calls to a checked server pay nothing for the guard:
//
//	EVALSHA ─ NOSCRIPT ─> which server is this? ─ a checked one ─────────────────────────┬─> EVAL
//	                               └─ another ─> was anything lost? ─> store a new term ─┘
//
// The monitor makes the same check twice a second. That finds the losses that other nodes have
// recorded, and those of a server that has kept running.

// confirmationInterval is the pause between checks while a node waits for other nodes.
const confirmationInterval = 50 * time.Millisecond

var (
	errUnconfirmed  = errors.New("the server has changed, and this node waits for other nodes to confirm that nothing was lost")
	errTermReplaced = errors.New("another node has replaced the term")
)

// A guard keeps scripts away from a server whose data has not been checked for losses.
type guard struct {
	database
	data       *dataTracker
	witness    *witness
	log        *slog.Logger
	readFormat func(context.Context) error

	termPoll, confirmPoll poll // the previous replies for readTerm and confirm

	checking chan struct{}         // the lock for checks and for the fields below
	identity string                // dataTracker.Identity of the data that the witness knows
	waits    map[string]serverWait // the waits for unconfirmed servers, by their IDs
	// formerMasters is the field "masters" of the format entry, the hash that describes the stored
	// data, as it was before this node started. It stands in for the term in data of versions before
	// 0.6.0.
	formerMasters string
	// rebooted lists the masters that restarted without losing data while this node was stopped;
	// see laststop.go.
	rebooted serverIDs

	// isAlone means that this node is the only one that has used Redis in the last few seconds. The
	// method confirm sets it.
	isAlone atomic.Bool
	// stop is the state that saveLastStop writes at shutdown, or nil. Each check updates it.
	stop atomic.Pointer[lastStop]
}

func newGuard(db database, data *dataTracker, readFormat func(context.Context) error, log *slog.Logger) *guard {
	return &guard{
		database: db, data: data, witness: newWitness(db, data), log: log, readFormat: readFormat,
		checking: make(chan struct{}, 1), waits: map[string]serverWait{},
	}
}

// readFormerMasters must be called before the node first writes the format entry. It ignores
// errors, because that write reports them.
func (g *guard) readFormerMasters(ctx context.Context) {
	read := g.redis.B().Hget().Key(g.keyspace.formatName()).Field("masters").Build()
	g.formerMasters, _ = g.redis.pool.do(ctx, read)[0].ToString()
}

// start makes the first check. If that check fails, the guard refuses calls until a later one
// succeeds. The argument dir is Config.Dir.
func (g *guard) start(ctx context.Context, dir string) {
	ctx, cancel := context.WithTimeout(ctx, 5*probeTimeout)
	defer cancel()
	g.identity = g.data.Identity()
	g.redis.admit = g.admit
	if dir != "" {
		g.useLastStop(ctx, dir)
	}
	if err := g.check(ctx, nil); err != nil {
		g.log.Warn("redis could not be checked for lost data yet", "err", err)
	}
}

// enterStoredTerm is called instead of start when the store is the source of a copy. It writes
// nothing. It fails if Redis may have lost data that no node has recorded, because the copy would
// hide that loss from clients.
func (g *guard) enterStoredTerm(ctx context.Context) error {
	stored, err := g.readTerm(ctx)
	if err != nil {
		return err
	}
	shards, err := g.redis.surveyShards(ctx, g.witness.checkpointName)
	if err != nil {
		return err
	}
	isChanged := func(s shard) bool { return !s.server.isReplica && !stored.servers.has(s.server) }
	hasChanged := len(stored.servers) > 0 && slices.ContainsFunc(shards, isChanged)
	if hasChanged || stored.isLossDeclared {
		return errors.New("redis has restarted or failed over since a node last used it: start a node and stop it again, so that it checks for lost data")
	}
	g.enter(stored, shards)
	return nil
}

// admit returns nil if the server that holds the given Redis key belongs to the node's term. It
// checks the server first if necessary.
func (g *guard) admit(ctx context.Context, name string) error {
	if !g.redis.pool.isCluster() {
		// Behind a proxy for several servers, the guard knows only the server with the checkpoint, so
		// it asks that one. "0" is the tag of the only shard.
		name = g.witness.checkpointName("0")
	}
	server, _, err := parseInspection(g.redis.runUnchecked(ctx, inspectScript, name, infoFields))
	if err == nil && server == nil { // This server does not let scripts call INFO.
		server, err = g.redis.pool.readInfo(ctx, name, infoSections)
	}
	if err != nil {
		return err
	}

	if g.hasAccepted(server) {
		return nil
	}
	if server.isReplica {
		return errors.New("the server is a replica")
	}
	// A check can accept this server and still fail, for example while another shard is unconfirmed.
	err = g.check(ctx, server)
	if g.hasAccepted(server) {
		return nil
	}
	return cmp.Or(err, errors.New("the server has changed again"))
}

func (g *guard) hasAccepted(server *masterState) bool { return g.redis.term.Load().servers.has(server) }

// check inspects all masters, records any loss, and makes the node enter the resulting term. If
// wanted is not nil, the caller needs only that server to be checked.
func (g *guard) check(ctx context.Context, wanted *masterState) error {
	select {
	case g.checking <- struct{}{}:
		defer func() { <-g.checking }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if wanted != nil && g.hasAccepted(wanted) {
		return nil // Another check has accepted it while this one waited for the lock.
	}

	// The wait for the other nodes is limited (see waitFor), after which a check decides without them.
	for {
		if err := g.checkOnce(ctx, wanted); !errors.Is(err, errUnconfirmed) {
			return err
		}
		if sleep.For(ctx, confirmationInterval) != nil {
			return errUnconfirmed
		}
	}
}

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
	for {
		// If another node has stored a term first, begin again from that term.
		if err := g.settle(ctx, shards, missing); !errors.Is(err, errTermReplaced) {
			return err
		}
	}
}

// findMissing returns the date of the latest acknowledged write that Redis lacks, or 0. A date is a
// time in the form of a message ID; see witness. If Redis has been emptied, findMissing resets the
// witness and returns 0.
func (g *guard) findMissing(ctx context.Context, shards survey) (missing int64, err error) {
	for i := range shards {
		s := &shards[i]
		isNew := !g.hasAccepted(s.server)
		date, err := g.witness.findMissing(ctx, s, isNew)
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
	if g.redis.pool.isCluster() {
		return missing, nil
	}

	// A server that has lost all its data needs no loss in the term: it has no outdated records, and
	// its new format entry already has the time of the loss. Reading that entry updates
	// g.data.Identity, which shows this case. A cluster has no such shortcut, because its other shards
	// keep their records.
	if missing > 0 || !g.hasAccepted(shards[0].server) {
		if err := g.readFormat(ctx); err != nil && !isReply(err) {
			return 0, err
		}
	}
	if identity := g.data.Identity(); identity != g.identity {
		g.identity = identity
		g.witness.forget()
		return 0, nil
	}
	return missing, nil
}

// settle brings the stored term up to date and enters it. It returns errTermReplaced if another
// node was faster, and errUnconfirmed if the term still lacks a server. The argument "missing" is
// the result of findMissing.
func (g *guard) settle(ctx context.Context, shards survey, missing int64) error {
	stored, err := g.readTerm(ctx)
	if err != nil {
		return err
	}
	// If this node knows a later loss, Redis has lost the record of it too, and gets it back.
	next := stored
	if own := g.redis.term.Load(); own.loss.UpTo > stored.loss.UpTo {
		next.loss, next.firstEpoch = own.loss, own.firstEpoch
	}

	e := evidence{stored: stored, lacksWrite: missing > next.loss.UpTo}
	if !e.lacksWrite {
		e.confirmed = g.confirm(ctx, shards)
	}
	v := g.judge(ctx, shards, e)

	next.servers = v.accepted.update(stored.servers)
	hasNewLoss := v.cause != ""
	if hasNewLoss {
		if next, err = g.addLoss(ctx, next, missing, v.cause); err != nil {
			return err
		}
	}
	if !next.equals(stored) {
		if err := g.replaceTerm(ctx, stored, next); err != nil {
			return err
		}
	}

	g.enter(next, v.accepted)
	g.witness.raiseCheckpoints(ctx, v.accepted)
	if v.isWaiting {
		return errUnconfirmed
	}

	// No server waits any longer. What has helped to judge these servers must not count for the next
	// restart or failover.
	clear(g.waits)
	g.formerMasters = ""
	g.rebooted = nil
	return nil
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
	own := g.redis.term.Load()
	g.witness.accept(shards, own.servers)
	if t.loss != own.loss {
		g.data.setLoss(t.loss)
		// A starting node does not repeat the warning for an old loss.
		isStarting := len(own.servers) == 0
		isRecent := t.loss.UpTo > message.IDAt(g.now())
		if isRecent || !isStarting {
			g.log.Warn("redis may have lost messages: clients that resume get gap notices", "reason", t.loss.Cause)
		}
	}
	t.servers = shards.update(own.servers)
	if !t.equals(own.term) {
		g.redis.term.Store(newTermScripts(t))
	}
}
