// Package occupancy turns the connections of all nodes into the events user.online, user.offline,
// key.occupied, key.vacated, member.joined and member.left. Users, keys and the members of a key
// are treated alike, and all are called names here.
//
//	event loops ────> list (each node) ── changes ──> decider (the leader) ──> events.Log
//	                   ^──── "do you have this name?" ────┘    └──> store: the last event of each name
//
// A node keeps a name in its list from the first connection until the grace period after the last
// one has passed. A name is present in the cluster while any list has it, so a client that
// reconnects in time causes no event, whichever node it reaches. Clients pay for the arrivals that
// they cause; see admission.go.
//
// The decider runs on the leader of package events, and keeps no names in memory. It compares the
// lists with the last event of a name, which is in the store, and appends the next event if they
// differ. So any node can take over at any time.
//
// A node that dies reports nothing. The decider therefore sweeps over all stored names after each
// change of the members, and after each restart or drain. A hold delays that sweep, and all other
// departures, until the clients have had time to return. The nodes send only hashes of their names
// for a sweep; see census.go.
//
// The decider stores the next event of a name before it appends that event, with an ID that is
// derived from a counter. So neither a crash nor a second leader loses or repeats an event.
package occupancy

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/base/sleep"
	"gopush/internal/feature/events"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// Appender stores events, as events.Log does.
type Appender interface {
	Append(ctx context.Context, events ...events.Event) error
}

// Config configures a Tracker. All fields but Name are required.
type Config struct {
	// Name keeps the records and requests of a further Tracker apart from those of the first one.
	Name   string
	Nodes  peers.Nodes
	Events Appender
	Items  store.Items
	Grace  func() time.Duration // must not block
	// Admit charges a client for the bytes that its visit will take in the store, or returns an
	// error. The key is empty for the visit of a user. Admit must not block.
	Admit func(by Client, key string, bytes int) error
	// Timeout limits each step of the work: sending one batch of changes to the leader, or checking
	// one page of the stored users and keys.
	Timeout time.Duration
	Stats   *Stats
	Log     *slog.Logger
}

// label returns the prefix of the Tracker's topics and of its sets in the store.
func (cfg *Config) label() string {
	if cfg.Name == "" {
		return "occupancy"
	}
	return "occupancy-" + cfg.Name
}

// isMember reports whether the leader asks this process about its users and keys.
func (cfg *Config) isMember() bool { return slices.Contains(cfg.Nodes.Members(), cfg.Nodes.Self()) }

// Tracker produces the events of one node's users and keys. It is safe for concurrent use.
//
// Online, Offline, Occupied, Subscribed and Vacated do not block. A user is on this node until
// Offline has been called as often as Online, and a key until Vacated has been called as often as
// Occupied.
type Tracker struct {
	cfg     Config
	names   *nameList
	holds   *holdWriter
	decider *decider
	report  peers.Procedure[[]change, struct{}]
	// hasDrained means that a drain has begun. The node then keeps reporting its changes, even if
	// it is no longer a member of the cluster.
	hasDrained atomic.Bool
	hasLoss    atomic.Bool // the backend has to be told that events are missing
	hasFailed  bool        // the last report has failed; only reportChanges uses it
	review     review
}

// New returns a Tracker. It must be called before the node runs.
func New(cfg Config) *Tracker {
	t := &Tracker{cfg: cfg, names: newNameList(cfg.Grace), holds: newHoldWriter(cfg)}
	t.decider = newDecider(cfg, t.names, t.answer)
	t.report = peers.NewProcedure(cfg.Nodes, cfg.label()+".report", t.decider.handleReport)
	return t
}

// Online records that a user's first connection to this node has opened.
func (t *Tracker) Online(user string) {
	name := userPrefix + user
	t.arrive(name)
	if !t.admit(name, Client{User: user}) {
		t.hasLoss.Store(true)
	}
}

// Offline records that a user's last connection to this node has closed.
func (t *Tracker) Offline(user string) { t.leave(userPrefix + user) }

// Occupied records that a key has got its first subscriber on this node. The key causes no event
// until Subscribed is called.
func (t *Tracker) Occupied(key string) { t.arrive(keyPrefix + key) }

// Subscribed records that a client has subscribed to an occupied key.
func (t *Tracker) Subscribed(key string, by Client) {
	if !t.admit(keyPrefix+key, by) {
		t.hasLoss.Store(true)
	}
}

// Vacated records that a key has lost its last subscriber on this node.
func (t *Tracker) Vacated(key string) { t.leave(keyPrefix + key) }

// Joined records that a client has become a member of key as the given user. The user is a member
// on this node until Left has been called as often as Joined.
func (t *Tracker) Joined(key, user string, by Client) {
	name := memberName(key, user)
	t.arrive(name)
	if !t.admit(name, by) {
		t.hasLoss.Store(true)
	}
}

// Left undoes one call of Joined.
func (t *Tracker) Left(key, user string) { t.leave(memberName(key, user)) }

func (t *Tracker) arrive(name string) {
	if len(name) > store.MaxItemName {
		t.noteDropped()
		return
	}
	t.names.arrive(name)
}

func (t *Tracker) leave(name string) {
	isKept, wasRefused := t.names.leave(name)
	if !isKept {
		t.holds.noteOverflow()
	}
	if !isKept || wasRefused {
		t.noteDropped()
	}
}

// Recheck makes this node, if it is the leader, compare the stored state with the clients of all
// nodes. Call it when the store has lost data.
func (t *Tracker) Recheck() { t.decider.needsSweep.Store(true) }

// BeginDrain records that the node is about to disconnect its clients, and that it will tell them
// to reconnect after the given time. Their departures cause no events until they have had time to
// return. The caller must call the returned function when the drain has ended.
func (t *Tracker) BeginDrain(wait time.Duration) (end func()) {
	t.hasDrained.Store(true)
	return t.holds.beginDrain(wait)
}

// Run reports this node's changes, and decides about events while this node is the leader. It
// returns when ctx ends. The store must stay open until then.
func (t *Tracker) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { t.newJob(&t.cfg.Stats.holdErr).repeat(ctx, t.holds.write) })
	wg.Go(func() { t.newJob(&t.cfg.Stats.reportErr).repeat(ctx, t.reportChanges) })
	wg.Go(func() { t.newJob(&t.cfg.Stats.lossErr).repeat(ctx, t.reviewRefused) })
	sweeps := t.newJob(&t.cfg.Stats.sweepErr)
	peers.Lead(ctx, t.cfg.Nodes, events.Key, peers.Duty{
		Work:    func(ctx context.Context) time.Duration { return sweeps.try(ctx, t.decider.sweepIfDue) },
		StandBy: func(ctx context.Context) time.Duration { return sweeps.try(ctx, t.standBy) },
	})
	wg.Wait()
	// A drain may have ended just now. Store its hold, so that its clients have time to reconnect
	// after the restart.
	if err := t.holds.write(context.WithoutCancel(ctx)); err != nil {
		t.cfg.Log.Warn("clients that return late after this restart may cause events", "err", err)
	}
}

// The pauses between the runs of a background job.
const (
	interval      = 100 * time.Millisecond
	retryInterval = 500 * time.Millisecond
)

// toleratedFailures is how often a job may fail in a row before the failure is logged and shown in
// the metrics. A few failures are normal while a node starts or the leader changes.
const toleratedFailures = 4

// A job is background work that consists of repeated steps. It logs when its failures begin and
// when they end.
type job struct {
	log      *slog.Logger
	failure  *atomic.Pointer[error] // has the last error while the job keeps failing
	failures int
}

func (t *Tracker) newJob(failure *atomic.Pointer[error]) *job {
	return &job{log: t.cfg.Log, failure: failure}
}

// repeat runs a step again and again until ctx ends.
func (j *job) repeat(ctx context.Context, step func(context.Context) error) {
	for sleep.For(ctx, j.try(ctx, step)) == nil {
	}
}

// try runs a step, and returns the pause before the next one.
func (j *job) try(ctx context.Context, step func(context.Context) error) time.Duration {
	switch err := step(ctx); {
	case ctx.Err() != nil:
	case err != nil:
		j.failures++
		if j.failures > toleratedFailures && j.failure.Swap(&err) == nil {
			j.log.Warn("events about users and keys are delayed", "err", err)
		}
		return retryInterval
	default:
		j.failures = 0
		if j.failure.Swap(nil) != nil {
			j.log.Info("events about users and keys continue")
		}
	}
	return interval
}
