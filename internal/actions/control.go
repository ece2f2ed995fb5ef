package actions

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/gateway"
	"gopush/internal/message/grant"
)

// The methods in this file are the actions of a backend on the connections of this node. Each
// returns how many connections it has selected. It fails only if ctx ends.

// Selection selects connections of any protocol.
type Selection struct {
	// User is empty for the anonymous clients of the Service that are not confined. Other anonymous
	// connections are never selected, because backends are among them.
	User   string
	Client string   // if not empty, only the connection with this client ID is selected
	Except []string // client IDs

	withMembers bool // see gateway.Gateway.VisitUserOrMember
}

// visit calls f on the event loop for each selected connection.
func (sv *Service) visit(ctx context.Context, who Selection, f func(gateway.Session)) (selected int, err error) {
	filter := func(s gateway.Session) {
		if id := s.ClientID(); (who.Client == "" || who.Client == id) && !slices.Contains(who.Except, id) {
			selected++
			f(s)
		}
	}
	if who.User != "" {
		visit := sv.cfg.Gateway.VisitUser
		if who.withMembers {
			visit = sv.cfg.Gateway.VisitUserOrMember
		}
		err = visit(ctx, who.User, filter)
		return selected, err
	}
	sv.cfg.Gateway.Visit(nil, func(s gateway.Session) (more bool) {
		if conn, ok := s.State().(Conn); ok && s.User() == "" && !conn.state().isConfined {
			filter(s)
		}
		return ctx.Err() == nil
	})
	return selected, ctx.Err()
}

// ServerSubscription is a subscription that a backend starts. The access rules do not apply to it.
type ServerSubscription struct {
	Key      string
	Options  auth.Options
	Expires  time.Time // zero means that the subscription ends with the connection
	Recovery Recovery
}

// subscribeWait is the longest time for which SubscribeUser waits for its subscriptions. It is
// shorter than the time that a node has to answer another node. A subscription that takes longer is
// still made.
const subscribeWait = 700 * time.Millisecond

// SubscribeUser subscribes those of the selected clients that have identified themselves to the
// Service and are not confined. It waits for the subscriptions, so that the clients do not miss a
// message that the backend publishes right afterwards. The result "failure" is the error of a
// subscription that has failed. A client that is already subscribed is not a failure.
func (sv *Service) SubscribeUser(ctx context.Context, who Selection, g ServerSubscription) (selected int, failure, err error) {
	var (
		// remaining counts the subscriptions in progress. It starts at 1, so that it cannot reach 0
		// while subscriptions are still being started.
		remaining   atomic.Int64
		lastFailure atomic.Pointer[error]
		finished    = make(chan struct{})
	)
	done := func(err error) {
		if err != nil && err != ErrSubscribed {
			lastFailure.Store(&err)
		}
		if remaining.Add(-1) == 0 {
			close(finished)
		}
	}
	remaining.Store(1)
	selected, err = sv.visit(ctx, who, func(s gateway.Session) {
		if c := identifiedClient(s); c == nil || c.isConfined {
			return
		}
		remaining.Add(1)
		// The step waits while the connection is busy, so a removal can overtake it.
		request := sv.serverSideRequest(s, g.Key)
		s.Do(func(s gateway.Session, do *gateway.Step) {
			sub := &Subscription{Key: g.Key, Recovery: g.Recovery, endsAt: g.Expires, done: done}
			if err := sv.subscribeListed(s, sub, g.Options, request, do); err != nil {
				done(err)
			}
		})
	})
	if err != nil {
		return 0, nil, err
	}
	done(nil)
	select {
	case <-finished:
	case <-time.After(subscribeWait): // A connection that closes never calls done.
	}
	if last := lastFailure.Load(); last != nil {
		failure = *last
	}
	return selected, failure, nil
}

// UnsubscribedByBackend is the reason that gateway.Protocol.Ended gets after UnsubscribeUser, if
// the protocol uses the Service. The client must not subscribe again on its own. As for a client
// that unsubscribes itself, the connection's record names no reason.
const UnsubscribedByBackend gateway.Reason = 0

// UnsubscribeUser ends the subscriptions of the selected clients to key, or to all keys if key is
// empty. It also invalidates the user's permissions that have not led to a subscription yet.
func (sv *Service) UnsubscribeUser(ctx context.Context, who Selection, key string) (selected int, err error) {
	if err := sv.cfg.Gateway.NoteRemoval(ctx, grant.Removal{User: who.User, Key: key}); err != nil {
		return 0, err
	}
	who.withMembers = true
	return sv.visit(ctx, who, func(s gateway.Session) {
		if identifiedClient(s) != nil {
			s.EndAll(key, UnsubscribedByBackend)
			return
		}
		s.EndAll(key, gateway.Kicked)
	})
}

// RefreshUser sets the time at which those of the selected connections expire that have identified
// themselves to the Service. The zero time means never. If the time has passed, the connections are
// closed, and the clients reconnect.
func (sv *Service) RefreshUser(ctx context.Context, who Selection, expires time.Time) (selected int, err error) {
	return sv.visit(ctx, who, func(s gateway.Session) {
		switch c := identifiedClient(s); {
		case c == nil:
		case !expires.IsZero() && !expires.After(time.Now()):
			c.closeExpired(s)
		default:
			s.Do(func(s gateway.Session, _ *gateway.Step) { c.expireAt(s, expires) })
		}
	})
}

// DisconnectUser closes the selected connections, and tells their clients not to reconnect.
func (sv *Service) DisconnectUser(ctx context.Context, who Selection, code gateway.CloseCode) (selected int, err error) {
	who.withMembers = true
	return sv.visit(ctx, who, func(s gateway.Session) { s.CloseForGood(code) })
}
