package gateway

import (
	"context"
	"slices"
	"time"

	"gopush/internal/message"
)

// Removing a client from a key takes two steps. First, Gateway.NoteRemoval invalidates the
// permissions that have not led to a subscription yet. Then the caller ends the subscriptions, with
// Session.EndAll or by closing the key's connections.

// NoteRemoval records a removal in Config.Removals. When it returns nil, no loop is still acting on
// a permission that it has checked before the removal. It fails only if ctx ends.
func (g *Gateway) NoteRemoval(ctx context.Context, r message.Removal) error {
	g.cfg.Removals.Add(r)
	for _, l := range g.loops {
		if _, ok := askLoop(ctx, l, func(_ *loop, done chan<- struct{}) { done <- struct{}{} }); !ok {
			return ctx.Err()
		}
	}
	return nil
}

// WatchRemoval returns a function that reports whether the client has been removed from key since
// WatchRemoval was called. Any goroutine may call that function.
func (s Session) WatchRemoval(key string) (isRemoved func() bool) {
	removals, user := s.l.g.cfg.Removals, s.User()
	count := removals.Count()
	return func() bool { return removals.Since(count, user, key) }
}

// EndAll ends the client's subscriptions of every kind to key, including a blocking read. If key is
// empty, it ends those to all keys. It is for the callback of Gateway.Visit.
func (s Session) EndAll(key string, why Reason) {
	keys := []string{key}
	if key == "" {
		keys = s.Names(Live | Shard | Way(follows))
	}
	for _, key := range keys {
		s.End(key, why)
	}
}

// IsReading reports whether the connection waits for a Step.Work that has key in its Step.Keys. The
// empty key stands for any key.
func (s Session) IsReading(key string) bool {
	p := s.c.requestState()
	return p != nil && slices.ContainsFunc(p.calls, func(c *call) bool {
		return key == "" && len(c.keys) > 0 || slices.Contains(c.keys, key)
	})
}

// refuseRemoved refuses the requested subscriptions whose client has been removed from the key
// while they were being checked. The client may try again.
func (l *loop) refuseRemoved(c *conn, joins []Join) {
	for i := range joins {
		j := &joins[i]
		user := j.pass.User()
		if j.Member != nil {
			user = j.Member.User
		} else if user == "" {
			user = Session{l, c}.User()
		}
		if j.Why == 0 && l.g.cfg.Removals.Since(j.removals, user, j.Key) {
			j.Why, j.Err, j.Retry = AuthFailed, Explained{message.ErrRemoved}, time.Second
		}
	}
}

// endsAccess reports whether a client that is disconnected for this reason may have lost the right
// to read. Such a client must not stay connected until its requests in progress are answered.
func (r Reason) endsAccess() bool { return r == Disconnected || r == Kicked || r == TokenRefused }
