package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/base/parallel"
	"gopush/internal/base/sleep"
	"gopush/internal/store"
)

// pauseInterval is how often a waiting call looks whether a pause of Redis has ended.
const pauseInterval = 50 * time.Millisecond

// A caller runs scripts and commands for the parts that implement the store's interfaces. It hides
// the kind of deployment, the cache of scripts, moving slots and replicas from them.
type caller struct {
	pool     *pool
	topology *topology
	migrator *migrator
	replicas *replicaWaiter

	term atomic.Pointer[termScripts] // the term that the guard has last entered; never nil
	// admit is guard.admit. It is set by Open, and is nil while a store is copied.
	admit func(ctx context.Context, name string) error

	healthErr atomic.Pointer[error] // error of the last health check, or nil
	// pauseEnd is the time until which calls wait for a silent Redis, or nil; see Config.MaxPause.
	pauseEnd atomic.Pointer[time.Time]
	// Redis is a proxy for several servers: it has refused a call with CROSSSLOT
	isSharded atomic.Bool

	writes atomic.Int64 // the number of finished calls that may have changed the data of clients
}

func newCaller(cfg *Config, p *pool, t *topology) *caller {
	m := &migrator{pool: p, topology: t, username: cfg.Username, password: cfg.Password}
	w := &replicaWaiter{pool: p, topology: t, migrator: m, keyspace: keyspace{cfg.Prefix}, count: cfg.WaitReplicas}
	c := &caller{pool: p, topology: t, migrator: m, replicas: w}
	c.term.Store(newTermScripts(term{}))
	return c
}

// B returns the builder for commands.
func (c *caller) B() rueidis.Builder { return c.pool.B() }

func (c *caller) waitsForReplicas() bool { return c.replicas.count > 0 }

// scriptCall is one call of a script.
type scriptCall struct {
	script
	names []string // the Redis keys that the script uses; all in one slot of a Redis Cluster
	args  []string
}

// A reply is the outcome of one script call. Its error wraps store.ErrUnavailable or
// store.ErrUnknown.
type reply = store.Result[rueidis.RedisMessage]

// runScript calls a script once, with the given Redis keys and arguments. It handles errors as
// runBatch does.
func (c *caller) runScript(ctx context.Context, sc script, names []string, args ...string) (rueidis.RedisMessage, error) {
	r := c.runBatch(ctx, []scriptCall{{sc, names, args}})[0]
	return r.Value, r.Err
}

// runBatch sends calls of one script in one pipeline for each server, and returns their replies in
// order. Calls for a server that is known to be unreachable are not sent. If the script only reads,
// the calls are sent again when a connection breaks.
func (c *caller) runBatch(ctx context.Context, calls []scriptCall) []reply {
	replies := make([]reply, len(calls))
	ready, indexes := make([]scriptCall, 0, len(calls)), make([]int, 0, len(calls))
	for i := range calls {
		replies[i].Err = c.checkReadyFor(ctx, calls[i].names[0])
		if replies[i].Err == nil {
			ready, indexes = append(ready, calls[i]), append(indexes, i)
		}
	}
	if len(ready) == 0 {
		return replies
	}
	if calls[0].code().checksEvictions {
		c.addEvictionCounts(ctx, ready)
	}
	isReadOnly := calls[0].isReadOnly
	for i, result := range c.send(ctx, ready) {
		value, err := result.ToMessage()
		if isReadOnly {
			err = unavailable(err)
		}
		replies[indexes[i]] = reply{Value: value, Err: c.pool.classifyError(err)}
	}
	mayHaveRun := func(r reply) bool { return !errors.Is(r.Err, store.ErrUnavailable) }
	changesData := !isReadOnly && (calls[0].isDurable || calls[0].isDelivery)
	if changesData && slices.ContainsFunc(replies, mayHaveRun) {
		c.noteWrite()
	}
	return replies
}

// noteWrite records that a call may have changed the data of clients.
func (c *caller) noteWrite() {
	c.writes.Add(1)
	c.pool.info.invalidate()
}

// send sends calls of one script. It waits for the replicas if the script's changes must be
// durable, and retries after a lost connection if the script only reads.
func (c *caller) send(ctx context.Context, calls []scriptCall) []rueidis.RedisResult {
	needsReplicas := calls[0].isDurable && c.waitsForReplicas()
	results := c.runPipeline(ctx, c.term.Load(), calls, needsReplicas)
	for tries := 1; calls[0].isReadOnly && shouldRepeatRead(ctx, results, tries); tries++ {
		results = c.runPipeline(ctx, c.term.Load(), calls, needsReplicas)
	}
	return results
}

// runUnchecked is runUnguarded for a single call with one Redis key.
func (c *caller) runUnchecked(ctx context.Context, sc script, name string, args ...string) rueidis.RedisResult {
	return c.runUnguarded(ctx, []scriptCall{{sc, []string{name}, args}})[0]
}

// runUnguarded calls scripts even if the last health check has failed. It does not wait for replicas,
// and returns the errors of the client library as they are. The calls also reach servers that the
// guard has not admitted, so their scripts must not use the data of clients.
func (c *caller) runUnguarded(ctx context.Context, calls []scriptCall) []rueidis.RedisResult {
	return c.runPipeline(ctx, nil, calls, false)
}

// runPipeline sends the script calls in a pipeline and returns their results in order. It repeats
// the calls that failed because the script was not cached or the slot is moving. The argument t is
// the node's term, or nil if the calls bypass the guard.
//
// If needsReplicas is true, it waits until Config.WaitReplicas replicas have the changes. If they
// do not acknowledge them in time, the result is an error that means an unknown outcome.
func (c *caller) runPipeline(ctx context.Context, t *termScripts, calls []scriptCall, needsReplicas bool) []rueidis.RedisResult {
	send := c.pool.doScripts
	if needsReplicas {
		send = c.replicas.runAndWait
	}
	// Only EVALSHA may use the direct connection. Sending a script's text would load the script
	// into that connection's server, which the store has not checked.
	sendDigests := send
	if !needsReplicas && len(calls) > 0 && calls[0].script == appendScript {
		sendDigests = c.pool.direct.doScripts
	}
	results := sendDigests(ctx, calls, func(call *scriptCall) rueidis.Completed {
		bound := t.bind(*call)
		return c.pool.buildEvalSHA(&bound)
	})
	current := t
	if slices.ContainsFunc(results, isUncached) {
		c.pool.info.invalidate()
		if t != nil {
			c.admitUncached(ctx, calls, results)
			current = c.term.Load()
		}
	}
	uncached, indexes := []scriptCall(nil), []int(nil)
	for i := range results {
		if isUncached(results[i]) {
			uncached, indexes = append(uncached, current.bind(calls[i])), append(indexes, i)
		}
	}
	if len(uncached) > 0 {
		for i, r := range send(ctx, uncached, c.pool.buildEval) {
			results[indexes[i]] = r
		}
	}
	if c.pool.isCluster() {
		c.retryRedirected(ctx, current, calls, results, needsReplicas)
	}
	return results
}

func isUncached(r rueidis.RedisResult) bool { return isReplyWith(r.Error(), "NOSCRIPT") }

// admitUncached asks the guard about each server that lacks the script of a call. If the guard does
// not admit the server, the result of the call becomes store.ErrUnavailable.
func (c *caller) admitUncached(ctx context.Context, calls []scriptCall, results []rueidis.RedisResult) {
	byMaster := map[string]error{}
	for i := range results {
		if c.admit == nil || !isUncached(results[i]) {
			continue
		}
		name := calls[i].names[0]
		master := c.topology.masterOf(name)
		err, found := byMaster[master]
		if !found {
			err = c.admit(ctx, name)
			byMaster[master] = err
		}
		if err != nil {
			results[i] = rueidis.NewErrorResult(unavailable(fmt.Errorf("check whether redis has lost data: %w", err)))
		}
	}
}

// retryRedirected repeats the calls that were refused because their slot is moving, and updates
// their results. If needsReplicas is true, it also waits for the replicas.
func (c *caller) retryRedirected(ctx context.Context, t *termScripts, calls []scriptCall, results []rueidis.RedisResult, needsReplicas bool) {
	var refused []int
	for i := range results {
		if isRedirection(results[i].Error()) {
			refused = append(refused, i)
		}
	}
	parallel.Each(len(refused), maxWaitConns, func(n int) error {
		i := refused[n]
		call := t.bind(calls[i])
		results[i] = c.runRedirected(ctx, &call, results[i], needsReplicas)
		return nil
	})
}

// runRedirected calls a script on the server to which the slot of its Redis keys is moving. If that
// server cannot be found in time, it returns the result of the first, refused attempt, which the
// caller passes in.
func (c *caller) runRedirected(ctx context.Context, call *scriptCall, refusal rueidis.RedisResult, needsReplicas bool) rueidis.RedisResult {
	names, timeout := call.names, waitTimeout(ctx)
	if needsReplicas {
		names = c.replicas.withDummyName(names)
	}
	return c.pool.runInBackground(ctx, 1, func(ctx context.Context) []rueidis.RedisResult {
		return c.migrator.doAfterMigration(ctx, names, []rueidis.RedisResult{refusal}, func(client rueidis.DedicatedClient) []rueidis.RedisResult {
			eval := client.B().Arbitrary("EVAL", strings.Replace(call.code().text, "\n", migrationPrelude, 1), "1").Keys(call.names[0]).
				Args(strconv.Itoa(len(call.names))).Args(call.names...).Args(call.args...).Build()
			if needsReplicas {
				return c.replicas.doAndWait(ctx, client, withAsking(client), call.names, []rueidis.Completed{eval}, timeout)
			}
			return withAsking(client)(ctx, eval)
		})
	})[0]
}

// read sends a read-only command for one Redis key, and retries if the connection broke. A nil
// reply from Redis is returned as the error rueidis.Nil. Any other error wraps
// store.ErrUnavailable.
func (c *caller) read(ctx context.Context, name string, build func(b rueidis.Builder, name string) rueidis.Completed) (rueidis.RedisMessage, error) {
	if err := c.checkReadyFor(ctx, name); err != nil {
		return rueidis.RedisMessage{}, err
	}
	results := c.pool.do(ctx, build(c.pool.B(), name))
	for tries := 1; shouldRepeatRead(ctx, results, tries); tries++ {
		results = c.pool.do(ctx, build(c.pool.B(), name))
	}
	reply, err := results[0].ToMessage()
	if !rueidis.IsRedisNil(err) {
		err = unavailable(err)
	}
	return reply, err
}

// readDurable executes a read-only command for the given Redis key. It then waits until the
// replicas have everything that the master had at that moment, whichever node wrote it.
func (c *caller) readDurable(ctx context.Context, name string, read rueidis.Completed) (rueidis.RedisMessage, error) {
	if err := c.checkReadyFor(ctx, name); err != nil {
		return rueidis.RedisMessage{}, err
	}
	reply, err := c.replicas.doDurable(ctx, name, read)[0].ToMessage()
	return reply, unavailable(err)
}

// write sends commands for one Redis key and waits for the replicas. It returns the number that the
// first command replied, or the first error, which wraps store.ErrUnavailable or store.ErrUnknown.
// The caller must first call checkReadyFor.
func (c *caller) write(ctx context.Context, name string, commands ...rueidis.Completed) (int, error) {
	results := c.replicas.doDurable(ctx, name, commands...)
	c.noteWrite()
	for _, r := range results {
		if err := r.Error(); err != nil {
			return 0, c.pool.classifyError(err)
		}
	}
	n, err := results[0].AsInt64()
	return int(n), c.pool.classifyError(err)
}

// checkReady returns an error if a call is certain to fail: ctx has ended, the store is closed, or
// Redis is unreachable. It first waits if Redis may only be pausing.
func (c *caller) checkReady(ctx context.Context) error {
	for {
		switch err := c.health(); {
		case ctx.Err() != nil:
			return unavailable(ctx.Err())
		case c.pool.closed.Load():
			return errClosed
		case err == nil || !c.isUnreachable(err):
			return nil
		case !c.waitDuringPause(ctx):
			return fmt.Errorf("%w: redis is away: %w", store.ErrUnavailable, err)
		}
	}
}

// checkReadyFor is like checkReady, but also fails if the server that holds the given Redis key is
// known to be unreachable.
func (c *caller) checkReadyFor(ctx context.Context, name string) error {
	if err := c.checkReady(ctx); err != nil {
		return err
	}
	for {
		if err := c.topology.checkOutage(name); err == nil || !c.waitDuringPause(ctx) {
			return unavailable(err)
		}
	}
}

// waitDuringPause waits briefly if Redis may only be pausing, and reports whether the caller should
// check its health again. A call that waits here instead of being sent has a known outcome.
func (c *caller) waitDuringPause(ctx context.Context) bool {
	end := c.pauseEnd.Load()
	return end != nil && time.Now().Before(*end) && !c.pool.closed.Load() && sleep.For(ctx, pauseInterval) == nil
}

// isUnreachable reports whether err, the error of a health check, means that calls should fail
// without being sent. It returns false if the server replied to the health check, because such a
// server rejects writes quickly and may still serve reads. It also returns false in a Redis
// Cluster, where the other servers may still work.
func (c *caller) isUnreachable(err error) bool {
	return !isReply(err) && !errors.As(err, new(*tooFewReplicasError)) && !c.pool.isCluster()
}

// health returns the error of the last health check, or errClosed.
func (c *caller) health() error {
	if c.pool.closed.Load() {
		return errClosed
	}
	if err := c.healthErr.Load(); err != nil {
		return *err
	}
	return nil
}

// setHealth records the result of a health check, and reports whether the previous one had failed.
func (c *caller) setHealth(err error) (hadFailed bool) {
	previous := c.healthErr.Swap(&err)
	return previous != nil && *previous != nil
}
