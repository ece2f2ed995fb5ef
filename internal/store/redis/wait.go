package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"gopush/internal/parallel"
	"gopush/internal/store"
)

const (
	waitSlots = 16 // most connections to one server that wait for replicas at a time
	waitShare = 10 // 1/waitShare of the remaining time is reserved for the reply of WAIT
)

// runKept calls scripts whose changes must be durable, and waits until Config.WaitReplicas replicas
// have them. If they do not in time, the result is an error with an unknown outcome.
func (s *Store) runKept(ctx context.Context, calls []scriptCall) []rueidis.RedisResult {
	if s.cfg.WaitReplicas == 0 {
		return s.runAll(ctx, calls)
	}
	results := s.runWaiting(ctx, calls, s.build)
	unknown, at := []scriptCall(nil), []int(nil)
	for i := range results {
		if e, ok := rueidis.IsRedisErr(results[i].Error()); ok && e.IsNoScript() {
			unknown, at = append(unknown, calls[i]), append(at, i)
		}
	}
	if len(unknown) > 0 {
		for i, r := range s.runWaiting(ctx, unknown, s.buildWhole) {
			results[at[i]] = r
		}
	}
	s.followMoved(ctx, calls, results, true)
	return results
}

// runWaiting sends calls, waits for the replicas, and returns one result for each call.
func (s *Store) runWaiting(ctx context.Context, calls []scriptCall, build func(*scriptCall) rueidis.Completed) []rueidis.RedisResult {
	requests := make([]*waitRequest, len(calls))
	for i := range calls {
		requests[i] = &waitRequest{names: calls[i].names, commands: []rueidis.Completed{build(&calls[i])}}
	}
	s.enqueue(ctx, requests)
	results := make([]rueidis.RedisResult, len(calls))
	// The calls are awaited in parallel, because confirming blocks while a slot moves.
	parallel.Each(len(calls), waitSlots, func(i int) error {
		results[i] = s.await(ctx, requests[i])[0]
		return nil
	})
	return results
}

// await returns the confirmed results of a queued request, or errors if ctx ends first.
func (s *Store) await(ctx context.Context, r *waitRequest) []rueidis.RedisResult {
	select {
	case <-r.done:
	case <-ctx.Done():
	}
	select {
	case <-r.done: // An answer is used even if ctx has ended, too.
	default:
		return failAll(len(r.commands), ctx.Err())
	}
	most := waitTime(ctx)
	confirm := func(ctx context.Context) []rueidis.RedisResult { return s.confirm(ctx, r, most) }
	if moved(r.touch.Error()) { // Only then does confirm call Redis.
		return s.background(ctx, len(r.commands), confirm)
	}
	return confirm(ctx)
}

// doKept is like runKept for plain commands in the slot of name.
func (s *Store) doKept(ctx context.Context, name string, commands ...rueidis.Completed) []rueidis.RedisResult {
	if s.cfg.WaitReplicas == 0 {
		return s.do(ctx, commands...)
	}
	for i := range commands {
		commands[i] = commands[i].Pin() // it may be sent twice
	}
	r := &waitRequest{names: []string{name}, commands: commands}
	s.enqueue(ctx, []*waitRequest{r})
	results := s.await(ctx, r)
	if !moved(results[0].Error()) {
		return results
	}
	most, names := waitTime(ctx), r.names
	return s.background(ctx, len(commands), func(ctx context.Context) []rueidis.RedisResult {
		return s.doGathered(ctx, s.withTouch(names), results, func(client rueidis.DedicatedClient) []rueidis.RedisResult {
			return s.doWaiting(ctx, client, asking(client), names, commands, most)
		})
	})
}

// sender sends commands on one connection.
type sender func(context.Context, ...rueidis.Completed) []rueidis.RedisResult

// doWaiting sends commands for names, which are in one slot, followed by WAIT on the same
// connection. If the replicas do not catch up with the server, successful results become errors.
func (s *Store) doWaiting(ctx context.Context, client rueidis.DedicatedClient, send sender, names []string, commands []rueidis.Completed, most time.Duration) []rueidis.RedisResult {
	r := &waitRequest{names: names, commands: commands}
	s.sendWaiting(ctx, client, send, []*waitRequest{r}, most)
	return s.confirm(ctx, r, most)
}

// sendWaiting sends the commands of requests and one WAIT in a pipeline, and sets their results.
//
// Since Redis 7.2, and in Valkey, WAIT covers only the last write of its own connection. A command
// that only reads, or that repeats a change whose WAIT failed, writes nothing. So a dummy name is
// written before WAIT. That write also exposes a server that was halted while a replica took its
// place, because its replicas acknowledge nothing. In a Redis Cluster each request gets its own
// dummy write, because the server may refuse the slot of one request and accept the others.
func (s *Store) sendWaiting(ctx context.Context, client rueidis.DedicatedClient, send sender, requests []*waitRequest, most time.Duration) {
	touching := requests[:1]
	if s.client.Mode() == rueidis.ClientModeCluster {
		touching = requests
	}
	commands := make([]rueidis.Completed, 0, len(requests)+len(touching)+1)
	for _, r := range requests {
		commands = append(commands, r.commands...)
	}
	for _, r := range touching {
		commands = append(commands, s.touchCommand(client, r.names[0]))
	}
	results := send(ctx, append(commands, s.waitCommand(client, most))...)
	for _, r := range requests {
		n := len(r.commands)
		r.results, results = results[:n:n], results[n:]
	}
	if slices.ContainsFunc(results, isOutOfMemory) {
		commands = nil
		for _, r := range touching {
			call := scriptCall{touchScript, []string{s.touchName(r.names[0])}, []string{formatMS(touched)}}
			commands = append(commands, s.buildWhole(&call))
		}
		results = send(ctx, append(commands, s.waitCommand(client, most))...)
	}
	for i, r := range requests {
		r.touch, r.waited = results[min(i, len(touching)-1)], results[len(touching)]
	}
}

func isOutOfMemory(r rueidis.RedisResult) bool {
	e, ok := rueidis.IsRedisErr(r.Error())
	return ok && strings.HasPrefix(e.Error(), "OOM")
}

// touchCommand returns the dummy write for the slot of name.
func (s *Store) touchCommand(client rueidis.DedicatedClient, name string) rueidis.Completed {
	return client.B().Set().Key(s.touchName(name)).Value("").Px(touched).Build()
}

// confirm returns the results of a request that was sent. If too few replicas have its effects,
// successful results are replaced by errors.
func (s *Store) confirm(ctx context.Context, r *waitRequest, most time.Duration) []rueidis.RedisResult {
	results, waited := r.results, []rueidis.RedisResult{r.touch, r.waited}
	// If the slot is moving, the effects of the commands move with it, so wait at the new server.
	if moved(r.touch.Error()) && !moved(results[0].Error()) {
		waited = s.doGathered(ctx, s.withTouch(r.names), waited, func(client rueidis.DedicatedClient) []rueidis.RedisResult {
			return asking(client)(ctx, s.touchCommand(client, r.names[0]), s.waitCommand(client, most))
		})
	}
	err := s.replicated(waited)
	if err == nil {
		return results
	}
	for i := range results {
		if results[i].Error() == nil {
			results[i] = rueidis.NewErrorResult(notReplicated{err})
		}
	}
	return results
}

func (s *Store) waitCommand(client rueidis.DedicatedClient, most time.Duration) rueidis.Completed {
	return client.B().Wait().Numreplicas(int64(s.cfg.WaitReplicas)).Timeout(most.Milliseconds()).Build()
}

// replicated returns nil if enough replicas have acknowledged the dummy write. results contains the
// results of that write and of WAIT.
func (s *Store) replicated(results []rueidis.RedisResult) error {
	if err := results[0].Error(); err != nil {
		return err
	}
	n, err := results[1].AsInt64()
	if err == nil && n < int64(s.cfg.WaitReplicas) {
		err = fmt.Errorf("%d of %d replicas have it", n, s.cfg.WaitReplicas)
	}
	return err
}

// touched is the TTL of the dummy write, which nobody reads.
const touched = time.Second

// touchName returns the name for the dummy write in the slot of name.
func (s *Store) touchName(name string) string {
	if _, rest, found := strings.Cut(name, "{"); found {
		if tag, _, found := strings.Cut(rest, "}"); found && tag != "" {
			name = tag
		}
	}
	return s.name(touchKind, name)
}

// readKept executes read, a command for name, and waits until the replicas have everything that the
// server had at that moment, whichever node wrote it.
func (s *Store) readKept(ctx context.Context, name string, read rueidis.Completed) (rueidis.RedisMessage, error) {
	if err := s.readyFor(ctx, name); err != nil {
		return rueidis.RedisMessage{}, err
	}
	reply, err := s.doKept(ctx, name, read)[0].ToMessage()
	if err != nil {
		err = fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return reply, err
}

// waitTime returns the timeout for WAIT. It is at least 1 ms, because 0 means no timeout.
func waitTime(ctx context.Context) time.Duration {
	left := askTimeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	return max(left-left/waitShare, time.Millisecond)
}

// notReplicated is the error for a write that the master has applied but that may still be lost. It
// does not unwrap, so that refused never mistakes it for a command that was not executed.
type notReplicated struct{ reason error }

func (e notReplicated) Error() string { return fmt.Sprintf("not replicated: %v", e.reason) }
