package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/store"
)

// scriptCall is one call of a script.
type scriptCall struct {
	script
	names []string // the Redis keys that the script uses; all in one slot of a Redis Cluster
	args  []string
}

func (s *Store) buildEvalSHA(c *scriptCall) rueidis.Completed {
	return s.client.B().Evalsha().Sha1(c.digest).Numkeys(int64(len(c.names))).Key(c.names...).Arg(c.args...).Build()
}

// buildEval returns an EVAL command with the script's text, for a server that has not cached it.
func (s *Store) buildEval(c *scriptCall) rueidis.Completed {
	return s.client.B().Eval().Script(c.text).Numkeys(int64(len(c.names))).Key(c.names...).Arg(c.args...).Build()
}

// runScript calls a script once, with the given Redis keys and arguments. It handles errors as
// runBatch does.
func (s *Store) runScript(ctx context.Context, sc script, names []string, args ...string) (rueidis.RedisMessage, error) {
	r := s.runBatch(ctx, []scriptCall{{sc, names, args}})[0]
	return r.Value, r.Err
}

// isConnectionLost reports whether err means that the connection was lost, so that a retry may
// succeed.
func isConnectionLost(ctx context.Context, err error) bool {
	_, isReply := rueidis.IsRedisErr(err)
	return err != nil && !isReply && ctx.Err() == nil
}

// runKeyScript calls a script whose first Lua file is record.lua. It passes all Redis keys that
// hold the data of key. The script's arguments are the two values from timeArgs, followed by args.
func (s *Store) runKeyScript(ctx context.Context, sc script, key string, args ...string) (rueidis.RedisMessage, error) {
	return s.runScript(ctx, sc, s.names(key), append(s.timeArgs(), args...)...)
}

// read sends a read-only command for one Redis key, and retries once if the connection broke. A nil
// reply from Redis is returned as the error rueidis.Nil. Any other error wraps
// store.ErrUnavailable.
func (s *Store) read(ctx context.Context, name string, build func(b rueidis.Builder, name string) rueidis.Completed) (rueidis.RedisMessage, error) {
	if err := s.checkReadyFor(ctx, name); err != nil {
		return rueidis.RedisMessage{}, err
	}
	reply, err := s.do(ctx, build(s.client.B(), name))[0].ToMessage()
	if isConnectionLost(ctx, err) {
		reply, err = s.do(ctx, build(s.client.B(), name))[0].ToMessage()
	}
	if err != nil && !rueidis.IsRedisNil(err) {
		err = fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return reply, err
}

// timeArgs returns the first two arguments of every script that includes record.lua: the current
// time in Unix milliseconds, and the message ID up to which Redis may have lost messages (see
// dataHistory.formatSince).
func (s *Store) timeArgs() []string {
	now, r := s.cfg.Now(), s.history.Load()
	return []string{strconv.FormatInt(now.UnixMilli(), 10), r.formatSince(s, now)}
}

// runPipeline sends the script calls in a pipeline and returns their results in order. It repeats
// the calls that failed because the script was not cached or the slot is moving.
func (s *Store) runPipeline(ctx context.Context, calls []scriptCall) []rueidis.RedisResult {
	commands := make([]rueidis.Completed, len(calls))
	for i := range calls {
		commands[i] = s.buildEvalSHA(&calls[i])
	}
	results := s.do(ctx, commands...)
	uncached, indexes := []rueidis.Completed(nil), []int(nil)
	for i := range results {
		if e, ok := rueidis.IsRedisErr(results[i].Error()); ok && e.IsNoScript() {
			uncached, indexes = append(uncached, s.buildEval(&calls[i])), append(indexes, i)
		}
	}
	if len(uncached) > 0 {
		for i, r := range s.do(ctx, uncached...) {
			results[indexes[i]] = r
		}
	}
	s.retryRedirected(ctx, calls, results, false)
	return results
}

// do sends commands, and returns their results.
func (s *Store) do(ctx context.Context, commands ...rueidis.Completed) []rueidis.RedisResult {
	return s.runInBackground(ctx, len(commands), func(ctx context.Context) []rueidis.RedisResult { return s.client.DoMulti(ctx, commands...) })
}

// runInBackground runs f in a goroutine and returns its n results, or n errors if ctx ends first.
// The goroutine is needed because rueidis ignores ctx while it waits for a connection.
//
// The context of f lasts at least probeTimeout. Many callers can share one connection attempt,
// which uses the first caller's deadline, so a short deadline would make them all fail.
func (s *Store) runInBackground(ctx context.Context, n int, f func(context.Context) []rueidis.RedisResult) []rueidis.RedisResult {
	until := time.Now().Add(probeTimeout)
	if deadline, ok := ctx.Deadline(); ok && deadline.After(until) {
		until = deadline
	}
	done := make(chan []rueidis.RedisResult, 1)
	started := s.startGoroutine(func() {
		callCtx, cancel := context.WithDeadline(context.WithoutCancel(ctx), until)
		defer cancel()
		done <- f(callCtx)
	})
	if !started {
		return errorResults(n, errClosed)
	}
	select {
	case results := <-done:
		return results
	case <-ctx.Done():
		return errorResults(n, ctx.Err())
	}
}

// startGoroutine runs f in a goroutine that Close waits for. It returns false if the store is
// closed.
func (s *Store) startGoroutine(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed.Load() {
		return false
	}
	s.running.Go(f)
	return true
}

func errorResults(n int, err error) []rueidis.RedisResult {
	results := make([]rueidis.RedisResult, n)
	for i := range results {
		results[i] = rueidis.NewErrorResult(err)
	}
	return results
}

// checkReady returns an error if a call is certain to fail: ctx has ended, the store is closed, or
// Redis is unreachable.
func (s *Store) checkReady(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	if s.closed.Load() {
		return errClosed
	}
	if err := s.healthErr.Load(); err != nil && s.isUnreachable(*err) {
		return fmt.Errorf("%w: redis is away: %w", store.ErrUnavailable, *err)
	}
	return nil
}

// checkReadyFor is like checkReady, but also fails if the server that holds the given Redis key is
// known to be unreachable.
func (s *Store) checkReadyFor(ctx context.Context, name string) error {
	if err := s.checkReady(ctx); err != nil {
		return err
	}
	if err := s.checkOutage(name); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return nil
}

// isUnreachable reports whether err, the error of a health check, means that calls should fail
// without being sent. It returns false if the server replied to the health check, because such a
// server rejects writes quickly and may still serve reads. It also returns false in a Redis
// Cluster, where the other servers may still work.
func (s *Store) isUnreachable(err error) bool {
	_, isReply := rueidis.IsRedisErr(err)
	return !isReply && !errors.As(err, new(*tooFewReplicasError)) && s.client.Mode() != rueidis.ClientModeCluster
}

// classifyError classifies the error of a call. It returns store.ErrUnavailable if the call
// certainly had no effect, and otherwise store.ErrUnknown.
func (s *Store) classifyError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrUnavailable):
		return err
	case s.closed.Load():
		return fmt.Errorf("%w: the store was closed meanwhile", store.ErrUnknown)
	case isRefusal(err):
		s.reconnectIfReplica(err)
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w: redis did not answer in time", store.ErrUnknown)
	}
	return fmt.Errorf("%w: %w", store.ErrUnknown, err)
}

// reconnectIfReplica closes all connections if err shows that the server has become a replica.
func (s *Store) reconnectIfReplica(err error) {
	if e, ok := rueidis.IsRedisErr(err); ok && strings.HasPrefix(e.Error(), "READONLY") {
		s.conns.reset()
	}
}

// refusalCodes are the error codes with which Redis rejects a command before executing it.
var refusalCodes = []string{
	"CLUSTERDOWN", "CROSSSLOT", "LOADING", "MASTERDOWN", "MISCONF", "MOVED", "ASK", "NOAUTH", "NOPERM", "NOREPLICAS", "NOSCRIPT",
	"OOM", "READONLY", "TRYAGAIN", "WRONGPASS", "BUSY",
}

// isRefusal reports whether err proves that the command was not executed.
func isRefusal(err error) bool {
	if e, ok := rueidis.IsRedisErr(err); ok {
		code, _, _ := strings.Cut(e.Error(), " ")
		for _, r := range refusalCodes {
			if r == code {
				return true
			}
		}
		return false
	}
	var op *net.OpError
	return errors.Is(err, rueidis.ErrNoSlot) || errors.As(err, &op) && op.Op == "dial"
}
