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
	names []string // Redis keys; all in one slot of a Redis Cluster
	args  []string
}

func (s *Store) build(c *scriptCall) rueidis.Completed {
	return s.client.B().Evalsha().Sha1(c.digest).Numkeys(int64(len(c.names))).Key(c.names...).Arg(c.args...).Build()
}

// buildWhole returns an EVAL command with the script's text, for a server that has not cached it.
func (s *Store) buildWhole(c *scriptCall) rueidis.Completed {
	return s.client.B().Eval().Script(c.text).Numkeys(int64(len(c.names))).Key(c.names...).Arg(c.args...).Build()
}

// run makes a single script call with the given names, as runBatch does.
func (s *Store) run(ctx context.Context, sc script, names []string, args ...string) (rueidis.RedisMessage, error) {
	r := s.runBatch(ctx, []scriptCall{{sc, names, args}})[0]
	return r.Value, r.Err
}

// broken reports whether err means that the connection was lost, so that a retry may succeed.
func broken(ctx context.Context, err error) bool {
	_, answered := rueidis.IsRedisErr(err)
	return err != nil && !answered && ctx.Err() == nil
}

// runKey calls a script that begins with record.lua for key.
func (s *Store) runKey(ctx context.Context, sc script, key string, args ...string) (rueidis.RedisMessage, error) {
	return s.run(ctx, sc, s.names(key), append(s.times(), args...)...)
}

// read sends a read-only command for one name, and retries once if the connection broke. The error
// is Redis's nil reply, or wraps store.ErrUnavailable.
func (s *Store) read(ctx context.Context, name string, build func(b rueidis.Builder, name string) rueidis.Completed) (rueidis.RedisMessage, error) {
	if err := s.readyFor(ctx, name); err != nil {
		return rueidis.RedisMessage{}, err
	}
	reply, err := s.do(ctx, build(s.client.B(), name))[0].ToMessage()
	if broken(ctx, err) {
		reply, err = s.do(ctx, build(s.client.B(), name))[0].ToMessage()
	}
	if err != nil && !rueidis.IsRedisNil(err) {
		err = fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return reply, err
}

// times returns the first two arguments of a script that begins with record.lua.
func (s *Store) times() []string {
	now, r := s.cfg.Now(), s.record.Load()
	return []string{strconv.FormatInt(now.UnixMilli(), 10), r.format(s, now)}
}

// runAll sends the script calls in a pipeline and returns their results in order. It repeats the
// calls that failed because the script was not cached or the slot is moving.
func (s *Store) runAll(ctx context.Context, calls []scriptCall) []rueidis.RedisResult {
	commands := make([]rueidis.Completed, len(calls))
	for i := range calls {
		commands[i] = s.build(&calls[i])
	}
	results := s.do(ctx, commands...)
	unknown, at := []rueidis.Completed(nil), []int(nil)
	for i := range results {
		if e, ok := rueidis.IsRedisErr(results[i].Error()); ok && e.IsNoScript() {
			unknown, at = append(unknown, s.buildWhole(&calls[i])), append(at, i)
		}
	}
	if len(unknown) > 0 {
		for i, r := range s.do(ctx, unknown...) {
			results[at[i]] = r
		}
	}
	s.followMoved(ctx, calls, results, false)
	return results
}

// do sends commands, and returns their results.
func (s *Store) do(ctx context.Context, commands ...rueidis.Completed) []rueidis.RedisResult {
	return s.background(ctx, len(commands), func(ctx context.Context) []rueidis.RedisResult { return s.client.DoMulti(ctx, commands...) })
}

// background runs f in a goroutine and returns its n results, or n errors if ctx ends first. The
// goroutine is needed because rueidis ignores ctx while it waits for a connection. f gets at least
// askTimeout, because a connection attempt that many callers share fails at the deadline of the
// first.
func (s *Store) background(ctx context.Context, n int, f func(context.Context) []rueidis.RedisResult) []rueidis.RedisResult {
	enough := time.Now().Add(askTimeout)
	if deadline, ok := ctx.Deadline(); ok && deadline.After(enough) {
		enough = deadline
	}
	done := make(chan []rueidis.RedisResult, 1)
	started := s.start(func() {
		longer, cancel := context.WithDeadline(context.WithoutCancel(ctx), enough)
		defer cancel()
		done <- f(longer)
	})
	if !started {
		return failAll(n, errClosed)
	}
	select {
	case results := <-done:
		return results
	case <-ctx.Done():
		return failAll(n, ctx.Err())
	}
}

// start runs f in a goroutine that Close waits for. It returns false if the store is closed.
func (s *Store) start(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed.Load() {
		return false
	}
	s.ended.Go(f)
	return true
}

func failAll(n int, err error) []rueidis.RedisResult {
	results := make([]rueidis.RedisResult, n)
	for i := range results {
		results[i] = rueidis.NewErrorResult(err)
	}
	return results
}

// ready returns an error if a call is certain to fail: ctx has ended, the store is closed, or Redis
// is unreachable.
func (s *Store) ready(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	if s.closed.Load() {
		return errClosed
	}
	if err := s.ill.Load(); err != nil && s.gone(*err) {
		return fmt.Errorf("%w: redis is away: %w", store.ErrUnavailable, *err)
	}
	return nil
}

// readyFor is like ready, and also checks the server that holds name.
func (s *Store) readyFor(ctx context.Context, name string) error {
	if err := s.ready(ctx); err != nil {
		return err
	}
	if err := s.isOut(name); err != nil {
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return nil
}

// gone reports whether err, the result of a health check, means that no call should be tried. That
// is not so if the server replied, because it then fails calls quickly and may still serve reads.
// Nor is it so in a Redis Cluster, whose other servers may work.
func (s *Store) gone(err error) bool {
	_, answered := rueidis.IsRedisErr(err)
	return !answered && !errors.As(err, new(*lonely)) && s.client.Mode() != rueidis.ClientModeCluster
}

// failed classifies the error of a call. It returns store.ErrUnavailable if the call certainly
// had no effect, and otherwise store.ErrUnknown.
func (s *Store) failed(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrUnavailable):
		return err
	case s.closed.Load():
		return fmt.Errorf("%w: the store was closed meanwhile", store.ErrUnknown)
	case refused(err):
		s.dropReplica(err)
		return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w: redis did not answer in time", store.ErrUnknown)
	}
	return fmt.Errorf("%w: %w", store.ErrUnknown, err)
}

// dropReplica closes all connections if err shows that the server has become a replica.
func (s *Store) dropReplica(err error) {
	if e, ok := rueidis.IsRedisErr(err); ok && strings.HasPrefix(e.Error(), "READONLY") {
		s.conns.drop()
	}
}

// refusals are the error codes with which Redis rejects a command before executing it.
var refusals = []string{
	"CLUSTERDOWN", "CROSSSLOT", "LOADING", "MASTERDOWN", "MISCONF", "MOVED", "ASK", "NOAUTH", "NOPERM", "NOREPLICAS", "NOSCRIPT",
	"OOM", "READONLY", "TRYAGAIN", "WRONGPASS", "BUSY",
}

// refused reports whether err proves that the command was not executed.
func refused(err error) bool {
	if e, ok := rueidis.IsRedisErr(err); ok {
		code, _, _ := strings.Cut(e.Error(), " ")
		for _, r := range refusals {
			if r == code {
				return true
			}
		}
		return false
	}
	var op *net.OpError
	return errors.Is(err, rueidis.ErrNoSlot) || errors.As(err, &op) && op.Op == "dial"
}
