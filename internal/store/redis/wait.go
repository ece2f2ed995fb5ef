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
	maxWaitConns       = 16 // most connections to one server that wait for replicas at a time
	waitReserveDivisor = 10 // 1/waitReserveDivisor of the remaining time is reserved for the reply of WAIT
)

// runDurable calls scripts whose changes must be durable, and waits until Config.WaitReplicas
// replicas have them. If they do not in time, the result is an error with an unknown outcome.
func (s *Store) runDurable(ctx context.Context, calls []scriptCall) []rueidis.RedisResult {
	if s.cfg.WaitReplicas == 0 {
		return s.runPipeline(ctx, calls)
	}
	results := s.runAndWait(ctx, calls, s.buildEvalSHA)
	uncached, indexes := []scriptCall(nil), []int(nil)
	for i := range results {
		if e, ok := rueidis.IsRedisErr(results[i].Error()); ok && e.IsNoScript() {
			uncached, indexes = append(uncached, calls[i]), append(indexes, i)
		}
	}
	if len(uncached) > 0 {
		for i, r := range s.runAndWait(ctx, uncached, s.buildEval) {
			results[indexes[i]] = r
		}
	}
	s.retryRedirected(ctx, calls, results, true)
	return results
}

// runAndWait sends calls, waits for the replicas, and returns one result for each call.
func (s *Store) runAndWait(ctx context.Context, calls []scriptCall, build func(*scriptCall) rueidis.Completed) []rueidis.RedisResult {
	requests := make([]*waitRequest, len(calls))
	for i := range calls {
		requests[i] = &waitRequest{names: calls[i].names, commands: []rueidis.Completed{build(&calls[i])}}
	}
	s.enqueue(ctx, requests)
	results := make([]rueidis.RedisResult, len(calls))
	// The calls are awaited in parallel, because confirming blocks while a slot moves.
	parallel.Each(len(calls), maxWaitConns, func(i int) error {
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
		return errorResults(len(r.commands), ctx.Err())
	}
	timeout := waitTimeout(ctx)
	confirm := func(ctx context.Context) []rueidis.RedisResult { return s.confirm(ctx, r, timeout) }
	if isRedirection(r.dummyResult.Error()) { // Only then does confirm call Redis.
		return s.runInBackground(ctx, len(r.commands), confirm)
	}
	return confirm(ctx)
}

// doDurable is like runDurable for plain commands in the slot of name.
func (s *Store) doDurable(ctx context.Context, name string, commands ...rueidis.Completed) []rueidis.RedisResult {
	if s.cfg.WaitReplicas == 0 {
		return s.do(ctx, commands...)
	}
	for i := range commands {
		commands[i] = commands[i].Pin() // it may be sent twice
	}
	r := &waitRequest{names: []string{name}, commands: commands}
	s.enqueue(ctx, []*waitRequest{r})
	results := s.await(ctx, r)
	if !isRedirection(results[0].Error()) {
		return results
	}
	timeout, names := waitTimeout(ctx), r.names
	return s.runInBackground(ctx, len(commands), func(ctx context.Context) []rueidis.RedisResult {
		return s.doAfterMigration(ctx, s.withDummyName(names), results, func(client rueidis.DedicatedClient) []rueidis.RedisResult {
			return s.doAndWait(ctx, client, withAsking(client), names, commands, timeout)
		})
	})
}

// sender sends commands on one connection.
type sender func(context.Context, ...rueidis.Completed) []rueidis.RedisResult

// doAndWait sends commands for names, which are in one slot, followed by WAIT on the same
// connection. If the replicas do not catch up with the server, successful results become errors.
func (s *Store) doAndWait(ctx context.Context, client rueidis.DedicatedClient, send sender, names []string, commands []rueidis.Completed, timeout time.Duration) []rueidis.RedisResult {
	r := &waitRequest{names: names, commands: commands}
	s.sendAndWait(ctx, client, send, []*waitRequest{r}, timeout)
	return s.confirm(ctx, r, timeout)
}

// sendAndWait sends the commands of requests and one WAIT in a pipeline, and sets their results.
//
// Since Redis 7.2, and in Valkey, WAIT covers only the last write of its own connection. A command
// that only reads, or that repeats a change whose WAIT failed, writes nothing. So a dummy name is
// written before WAIT. That write also exposes a server that was halted while a replica took its
// place, because its replicas acknowledge nothing. In a Redis Cluster each request gets its own
// dummy write, because the server may refuse the slot of one request and accept the others.
func (s *Store) sendAndWait(ctx context.Context, client rueidis.DedicatedClient, send sender, requests []*waitRequest, timeout time.Duration) {
	dummyFor := requests[:1]
	if s.client.Mode() == rueidis.ClientModeCluster {
		dummyFor = requests
	}
	commands := make([]rueidis.Completed, 0, len(requests)+len(dummyFor)+1)
	for _, r := range requests {
		commands = append(commands, r.commands...)
	}
	for _, r := range dummyFor {
		commands = append(commands, s.dummyCommand(client, r.names[0]))
	}
	results := send(ctx, append(commands, s.waitCommand(client, timeout))...)
	for _, r := range requests {
		n := len(r.commands)
		r.results, results = results[:n:n], results[n:]
	}
	if slices.ContainsFunc(results, isOutOfMemory) {
		commands = nil
		for _, r := range dummyFor {
			call := scriptCall{dummyWriteScript, []string{s.dummyName(r.names[0])}, []string{formatMillis(dummyTTL)}}
			commands = append(commands, s.buildEval(&call))
		}
		results = send(ctx, append(commands, s.waitCommand(client, timeout))...)
	}
	for i, r := range requests {
		r.dummyResult, r.waitResult = results[min(i, len(dummyFor)-1)], results[len(dummyFor)]
	}
}

func isOutOfMemory(r rueidis.RedisResult) bool {
	e, ok := rueidis.IsRedisErr(r.Error())
	return ok && strings.HasPrefix(e.Error(), "OOM")
}

// dummyCommand returns the dummy write for the slot of name.
func (s *Store) dummyCommand(client rueidis.DedicatedClient, name string) rueidis.Completed {
	return client.B().Set().Key(s.dummyName(name)).Value("").Px(dummyTTL).Build()
}

// confirm returns the results of a request that was sent. If too few replicas have its effects,
// successful results are replaced by errors.
func (s *Store) confirm(ctx context.Context, r *waitRequest, timeout time.Duration) []rueidis.RedisResult {
	results, waited := r.results, []rueidis.RedisResult{r.dummyResult, r.waitResult}
	// If the slot is moving, the effects of the commands move with it, so wait at the new server.
	if isRedirection(r.dummyResult.Error()) && !isRedirection(results[0].Error()) {
		waited = s.doAfterMigration(ctx, s.withDummyName(r.names), waited, func(client rueidis.DedicatedClient) []rueidis.RedisResult {
			return withAsking(client)(ctx, s.dummyCommand(client, r.names[0]), s.waitCommand(client, timeout))
		})
	}
	err := s.checkReplicated(waited)
	if err == nil {
		return results
	}
	for i := range results {
		if results[i].Error() == nil {
			results[i] = rueidis.NewErrorResult(notReplicatedError{err})
		}
	}
	return results
}

func (s *Store) waitCommand(client rueidis.DedicatedClient, timeout time.Duration) rueidis.Completed {
	return client.B().Wait().Numreplicas(int64(s.cfg.WaitReplicas)).Timeout(timeout.Milliseconds()).Build()
}

// checkReplicated returns nil if enough replicas have acknowledged the dummy write. results
// contains the results of that write and of WAIT.
func (s *Store) checkReplicated(results []rueidis.RedisResult) error {
	if err := results[0].Error(); err != nil {
		return err
	}
	n, err := results[1].AsInt64()
	if err == nil && n < int64(s.cfg.WaitReplicas) {
		err = fmt.Errorf("%d of %d replicas have it", n, s.cfg.WaitReplicas)
	}
	return err
}

// dummyTTL is the TTL of the dummy write, which nobody reads.
const dummyTTL = time.Second

// dummyName returns the name for the dummy write in the slot of name.
func (s *Store) dummyName(name string) string {
	if _, rest, found := strings.Cut(name, "{"); found {
		if tag, _, found := strings.Cut(rest, "}"); found && tag != "" {
			name = tag
		}
	}
	return s.name(dummyKind, name)
}

// readDurable executes read, a command for name, and waits until the replicas have everything that
// the server had at that moment, whichever node wrote it.
func (s *Store) readDurable(ctx context.Context, name string, read rueidis.Completed) (rueidis.RedisMessage, error) {
	if err := s.checkReadyFor(ctx, name); err != nil {
		return rueidis.RedisMessage{}, err
	}
	reply, err := s.doDurable(ctx, name, read)[0].ToMessage()
	if err != nil {
		err = fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	return reply, err
}

// waitTimeout returns the timeout for WAIT. It is at least 1 ms, because 0 means no timeout.
func waitTimeout(ctx context.Context) time.Duration {
	left := probeTimeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	return max(left-left/waitReserveDivisor, time.Millisecond)
}

// notReplicatedError is the error for a write that the master has applied but that may still be
// lost. It does not unwrap, so that isRefusal never mistakes it for a command that was not
// executed.
type notReplicatedError struct{ reason error }

func (e notReplicatedError) Error() string { return fmt.Sprintf("not replicated: %v", e.reason) }
