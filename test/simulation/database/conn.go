package database

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/store"
	"gopush/test/simulation/kernel"
	"gopush/test/simulation/network"
)

// conn is a process's connection to the server. The methods in calls.go cross the network. The
// others, such as those for registered tokens and consumer groups, reach the data without faults.
type conn struct {
	store.Shared // the server's data

	server   *Server
	endpoint *network.Endpoint
	host     network.Host
	health   error
}

// Connect returns the store for the calling process. It starts a goroutine, which ends with that
// process.
func (s *Server) Connect(e *network.Endpoint) store.Shared {
	c := &conn{Shared: s.data, server: s, endpoint: e, host: e.Host()}
	go c.watchHealth()
	return c
}

func (c *conn) watchHealth() {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		c.health = c.CheckWrites(ctx)
		cancel()
		time.Sleep(500 * time.Millisecond)
	}
}

func (c *conn) Healthy() error                             { return c.health }
func (c *conn) LocalIP() netip.Addr                        { return c.host.Addr(0).Addr() }
func (c *conn) Identity() string                           { return "simulated" }
func (c *conn) Enter(context.Context, store.Process) error { return nil }
func (c *conn) ForeignNodes() int                          { return 0 }
func (c *conn) Conflict() error                            { return nil }
func (c *conn) Restrictions() []store.Finding              { return nil }
func (c *conn) Space() (free, capacity int64)              { return 0, 0 }
func (c *conn) Close() error                               { return nil }

// A kind says how faults affect a call.
type kind struct {
	unanswered error // the error if the request was sent, but no answer arrives
	canLag     bool  // see Server.IsLagging
}

var (
	keyRead    = kind{store.ErrUnavailable, true}
	keyWrite   = kind{store.ErrUnknown, true}
	otherRead  = kind{store.ErrUnavailable, false}
	otherWrite = kind{store.ErrUnknown, false}
)

// call runs apply on the server, and returns its results. A request that was sent is applied even
// if its caller has given up or was killed, so apply must not use the caller's slices.
func call[T any](ctx context.Context, c *conn, k kind, apply func(context.Context) (T, error)) (T, error) {
	var none T
	if err := ctx.Err(); err != nil {
		return none, fmt.Errorf("%w: %w", store.ErrUnavailable, err)
	}
	if c.breaks() {
		time.Sleep(time.Millisecond)
		return none, fmt.Errorf("%w: connection refused", store.ErrUnavailable)
	}

	answer := make(chan store.Result[T], 1)
	c.endpoint.Send(network.Store, func() {
		var r store.Result[T]
		c.stall(k)
		isLost := c.breaks()
		if !isLost {
			r.Value, r.Err = apply(context.WithoutCancel(ctx))
			c.stall(k)
		}
		if k == keyRead && c.server.ReadDelay > 0 {
			time.Sleep(rand.N(c.server.ReadDelay))
		}
		if isLost || c.breaks() {
			r = store.Result[T]{Err: fmt.Errorf("%w: connection reset", k.unanswered)}
		}
		c.server.endpoint.Send(c.host, func() { answer <- r })
	})

	select {
	case r := <-answer:
		return r.Value, r.Err
	case <-ctx.Done():
		return none, fmt.Errorf("%w: %w", k.unanswered, ctx.Err())
	}
}

// write is like call, for a write that returns only an error.
func (c *conn) write(ctx context.Context, apply func(context.Context) error) error {
	_, err := call(ctx, c, otherWrite, func(ctx context.Context) (struct{}, error) { return struct{}{}, apply(ctx) })
	return err
}

// batch is like call, for a method that has one result for each query.
func batch[Q, A any](ctx context.Context, c *conn, k kind, queries []Q, apply func(context.Context, []Q) []store.Result[A]) []store.Result[A] {
	queries = slices.Clone(queries)
	results, err := call(ctx, c, k, func(ctx context.Context) ([]store.Result[A], error) { return apply(ctx, queries), nil })
	if err != nil {
		return slices.Repeat([]store.Result[A]{{Err: err}}, len(queries))
	}
	return results
}

func (c *conn) has(e network.Effect) bool { return c.server.network.Has(e, c.host, network.Store) }

// breaks decides whether the connection fails at this step of a call.
func (c *conn) breaks() bool {
	return c.has(network.Reject) || c.has(network.Flaky) && kernel.OneIn(15)
}

// stall sometimes delays a call, if a fault allows that.
func (c *conn) stall(k kind) {
	isSlow := c.has(network.Flaky) || c.server.IsLagging && k.canLag
	if isSlow && kernel.OneIn(6) {
		time.Sleep(kernel.Between(10*time.Millisecond, 4*time.Second))
	}
}

// hold is like holdKeys, for the keys of the queries.
func hold[Q any](c *conn, step Step, queries []Q, keyOf func(Q) string) {
	c.holdKeys(step, keysOf(queries, keyOf)...)
}

func keysOf[Q any](queries []Q, keyOf func(Q) string) (keys []string) {
	for _, q := range queries {
		keys = append(keys, keyOf(q))
	}
	return keys
}

// holdKeys pauses a call at the step, until the observer has released all its keys.
func (c *conn) holdKeys(step Step, keys ...string) {
	for _, release := range c.server.holds(c.host, step, keys) {
		<-release
	}
}
