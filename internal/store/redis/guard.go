package redis

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
)

// A restart or a failover can take Redis back in time, and the client library reconnects without
// telling the store. The guard notices that with the help of Redis's cache of scripts, which is
// neither saved nor replicated.
//
// The masters that have been checked for losses form the current term, and the text of each script
// names them (see termScripts). Any other server has not cached that text, and refuses the call. So
// calls to a checked server pay nothing for the guard:
//
//	EVALSHA ─ NOSCRIPT ─> admit: which server is this? ─ a checked one ───────────────────────────┬─> EVAL
//	                               └─ another ─> check: was anything lost? ─> store a new term ───┘
//
// The monitor also calls check, twice a second. That finds the losses that other nodes have
// recorded, and those of a server that has kept running. guard_check.go has the steps of a check.
//
// A check relies on the witness, which remembers this node's latest writes and looks for them on
// the server. One of those writes is the checkpoint, a number that the node keeps raising in each
// shard (the data of one master). A node knows only its own writes, so it then waits briefly until
// the other nodes have confirmed that the server has theirs too.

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

	// The checks repeat two scripts, whose replies rarely change. A poll keeps the previous reply.
	termPoll, confirmPoll poll

	// checking is the lock for checks, and for the next two fields. It is a channel, so that a
	// caller can stop waiting for it.
	checking chan struct{}
	identity string // the random ID of the data that the witness knows; emptying Redis changes it
	clues    clues  // what helps to judge the current restart or failover, such as the waits so far

	// A node that stops saves its checkpoints in a file, so that its next process can tell whether
	// Redis has lost data meanwhile (laststop.go). The checks update these fields for that purpose.
	stop    atomic.Pointer[lastStop] // what the node would save now, or nil
	isAlone atomic.Bool              // no other node has used Redis in the last few seconds
}

func newGuard(db database, data *dataTracker, readFormat func(context.Context) error, log *slog.Logger) *guard {
	return &guard{
		database: db, data: data, witness: newWitness(db, data), log: log, readFormat: readFormat,
		checking: make(chan struct{}, 1), clues: newClues(),
	}
}

// readFormerMasters sets clues.formerMasters. Versions before 0.6.0 stored no term, and listed the
// masters in the format entry (see dataTracker). So it must be called before the node first writes
// that entry. It ignores errors, because that write reports them.
func (g *guard) readFormerMasters(ctx context.Context) {
	read := g.redis.B().Hget().Key(g.keyspace.formatName()).Field("masters").Build()
	g.clues.formerMasters, _ = g.redis.pool.do(ctx, read)[0].ToString()
}

// start makes the first check. If that check fails, the guard refuses calls until a later one
// succeeds. The argument dir is Config.Dir, where the previous process may have saved its
// checkpoints.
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
	isUncheckedMaster := func(s shard) bool { return !s.server.isReplica && !stored.servers.has(s.server) }
	hasTerm := len(stored.servers) > 0
	hasChanged := hasTerm && slices.ContainsFunc(shards, isUncheckedMaster)
	if hasChanged || stored.isLossDeclared {
		return errors.New("redis has restarted or failed over since a node last used it: start a node and stop it again, so that it checks for lost data")
	}
	g.enter(stored, shards)
	return nil
}

// admit returns nil if the server that holds the given Redis key belongs to the node's term. It
// checks the server first if necessary.
func (g *guard) admit(ctx context.Context, name string) error {
	server, err := g.identifyServer(ctx, name)
	if err != nil {
		return err
	}
	if g.hasAccepted(server) {
		return nil
	}
	if server.isReplica {
		return errors.New("the server is a replica")
	}

	// What counts is whether the check accepts this server. It can do so and still return an error,
	// for example while another shard is unconfirmed.
	err = g.check(ctx, server)
	if g.hasAccepted(server) {
		return nil
	}
	return cmp.Or(err, errors.New("the server has changed again"))
}

// identifyServer returns the state of the server that holds the given Redis key.
func (g *guard) identifyServer(ctx context.Context, name string) (*masterState, error) {
	if !g.redis.pool.isCluster() {
		// Behind a proxy for several servers, the guard knows only the server with the checkpoint,
		// so it asks that one. "0" is the tag of the only shard.
		name = g.witness.checkpointName("0")
	}
	server, _, err := parseInspection(g.redis.runUnchecked(ctx, inspectScript, name, infoFields))
	if err == nil && server == nil { // This server does not let scripts call INFO.
		return g.redis.pool.readInfo(ctx, name, infoSections)
	}
	return server, err
}

// hasAccepted reports whether the server belongs to the node's term.
func (g *guard) hasAccepted(server *masterState) bool { return g.redis.term.Load().servers.has(server) }

// check inspects all masters, records any loss, and makes the node enter the resulting term. If
// wanted is not nil, the caller needs only that server, and the check is skipped once it is
// accepted.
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
