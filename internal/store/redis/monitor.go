package redis

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/base/sleep"
	"gopush/internal/message"
)

// The monitor examines Redis at the start and then twice a second. It passes its findings to the
// topology, the dataTracker and the caller, and implements store.Health.
type monitor struct {
	cfg      *Config
	keyspace keyspace
	pool     *pool
	topology *topology
	redis    *caller
	data     *dataTracker
	epochs   *epochStore
	guard    *guard

	formatPoll   poll
	wastesMemory bool                           // see WastesMemory; set by Open
	refusals     atomic.Pointer[refusals]       // the result of the last trial of commands, or nil
	settings     atomic.Pointer[settingsReport] // the last result of refreshSettings, or nil
}

// watchHealth checks the health of Redis periodically until ctx ends.
func (m *monitor) watchHealth(ctx context.Context) {
	for range sleep.Ticks(ctx, probeInterval) {
		m.checkHealth(ctx)
	}
}

// checkHealth runs one health check, records its result, and logs any change. It ignores a failure
// if this process was frozen during the check, because Redis may have answered in time. Even then,
// a Redis Cluster outage that findOutage has recorded stays in effect until the next check.
func (m *monitor) checkHealth(ctx context.Context) {
	began, wasHealthy := time.Now(), m.redis.health() == nil
	if wasHealthy {
		m.redis.pauseEnd.Store(new(began.Add(m.cfg.MaxPause)))
	}
	var err error
	wasFrozen := sleep.FrozenDuring(func() { err = m.probeServers(ctx) })
	if wasHealthy && time.Since(began) < probeTimeout {
		m.redis.pauseEnd.Store(nil) // Redis has answered or refused, so it is not pausing.
	}
	m.pool.reconnectIfReplica(err)
	if ctx.Err() != nil || err != nil && wasFrozen || wasClosedHere(err) {
		return
	}
	switch hadFailed := m.redis.setHealth(err); {
	case err != nil && !hadFailed:
		m.cfg.Log.Error("redis takes no stored pushes", "err", err)
	case err == nil && hadFailed:
		m.cfg.Log.Info("redis takes stored pushes again")
	}
}

// probeServers rereads the state of the masters and the Redis hash that describes the stored data
// (see readFormat), and checks for losses. It returns an error if Redis cannot store messages now,
// for some or all keys.
func (m *monitor) probeServers(ctx context.Context) error {
	probeCtx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if !m.pool.isCluster() {
		m.topology.refreshMasters(probeCtx)
		err := m.readFormat(probeCtx)
		if err != nil && !isReply(err) {
			return err
		}
		return cmp.Or(err, m.probeForLosses(ctx), m.checkReplicas())
	}
	format, losses := make(chan error, 1), make(chan error, 1)
	if !m.pool.startGoroutine(func() { format <- m.readFormat(probeCtx) }) {
		return errClosed
	}
	if !m.pool.startGoroutine(func() { losses <- m.probeForLosses(ctx) }) {
		return errClosed
	}
	return cmp.Or(m.topology.findOutage(probeCtx), <-format, <-losses, m.checkReplicas())
}

// probeForLosses runs the guard's check. That check takes several round trips and may wait for
// other nodes, so its timeout does not show that Redis is unreachable, and is ignored. The guard
// still keeps calls away from an unchecked server.
func (m *monitor) probeForLosses(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := m.guard.check(ctx, nil)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errUnconfirmed) {
		return nil
	}
	return err
}

// Healthy implements store.Health.
func (m *monitor) Healthy() error { return m.redis.health() }

// readFormat reads the format entry, and creates it if it is missing. The format entry is a Redis
// hash that holds the version of the data layout, the time when the data was created, and what is
// known about evictions. readFormat fails if Redis accepts no writes.
func (m *monitor) readFormat(ctx context.Context) error {
	masters := m.topology.loadMasters()
	now, texts := m.cfg.Now(), masters.formatStates()
	args := append([]string{strconv.Itoa(formatVersion), formatID(message.IDAt(now)), rand.Text(), formatID(m.data.knownLimit.Load()), formatID(m.data.idUpperBound(now))}, texts...)
	reply, err := m.formatPoll.run(func(digest string) (rueidis.RedisMessage, error) {
		return m.redis.runUnchecked(ctx, setFormatScript, m.keyspace.formatName(), append(args, digest)...).ToMessage()
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("it did not answer in %v", probeTimeout)
	}
	if err != nil {
		return err
	}
	if err := m.data.applyFormat(reply, masters.joinStates(texts...)); err != nil {
		return incompatibleError{err}
	}
	return nil
}

// CheckForLoss implements store.LossChecker.
func (m *monitor) CheckForLoss(ctx context.Context) error {
	reply, err := m.redis.read(ctx, m.keyspace.formatName(), func(b rueidis.Builder, name string) rueidis.Completed {
		return b.Hget().Key(name).Field("created").Build()
	})
	if err != nil && !rueidis.IsRedisNil(err) {
		return err
	}
	if created, err := reply.ToString(); err == nil && created == formatID(m.data.history.Load().created) {
		return nil
	}
	return unavailable(m.readFormat(ctx))
}

// checkReplicas returns a *tooFewReplicasError if any master has too few replicas.
func (m *monitor) checkReplicas() error {
	for addr, state := range m.topology.loadMasters() {
		if state.runID != "" && state.replicas < m.cfg.WaitReplicas {
			return &tooFewReplicasError{addr, state.replicas, m.cfg.WaitReplicas}
		}
	}
	return nil
}

// MayEvict reports whether a Redis master deletes messages when it is full.
func (m *monitor) MayEvict() bool { return m.topology.loadMasters().anyMaster((*masterState).mayEvict) }

// Space returns the free memory and the memory limit of the fullest master in bytes, as of the last
// INFO. The limit is maxmemory or, if that is not set, the memory of the server's machine. Both
// results are 0 if no master has reported a limit. Space does not call Redis.
func (m *monitor) Space() (free, capacity int64) { return m.topology.loadMasters().spaceOfFullest() }
