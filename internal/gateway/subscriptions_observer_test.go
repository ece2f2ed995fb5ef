package gateway

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"gopush/internal/channel"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// eventLog is an Observer that records the joins and leaves. All keys but "unobserved" are rooms.
type eventLog []string

func (*eventLog) Tracking(key string) Tracking {
	if key == "unobserved" {
		return 0
	}
	return TrackMembers | TrackNotices
}

func (e *eventLog) Announce(key string, n Notice) {
	if n.Left {
		*e = append(*e, fmt.Sprintf("%s left %s", n.Member.Client, key))
	} else {
		*e = append(*e, fmt.Sprintf("%s joined %s as %s", n.Member.Client, key, n.Member.KeyInfo))
	}
}

func (*eventLog) Listening(string, bool) {}

func (*eventLog) Occupied(string, bool) {}

func (*eventLog) Subscribed(string, Session) {}

// observedClient is a connection to a loop that has an Observer.
type observedClient struct {
	*redisLoop
	session Session
	client  string
	events  eventLog
}

func newObservedClient(t *testing.T) *observedClient {
	f := &observedClient{redisLoop: newRedisLoop(t)}
	f.g.loops = []*loop{f.loop}
	f.g.Observe(&f.events)
	f.session = Session{f.loop, f.dial()}
	f.client = f.session.ClientID()
	f.setup.startSubscriber(f.loop, f.session.c, plainProtocol{}, new([]int64{0}), nil)
	return f
}

// run calls the given function under the loop's lock, and then lets the loop finish all resulting
// work.
func (f *observedClient) run(do func()) {
	f.mu.Lock()
	do()
	f.mu.Unlock()
	f.turn()
	f.runJobs()
}

func (f *observedClient) join(j Join) {
	j.Encoding = plain{}
	f.run(func() { f.subs.Subscribe(f.loop, f.session.c, []Join{j}) })
}

// wantEvents checks the calls of the Observer since the last check.
func (f *observedClient) wantEvents(want ...string) {
	f.t.Helper()
	for i := range want {
		want[i] = fmt.Sprint(f.client, " ", want[i])
	}
	if !slices.Equal(f.events, want) {
		f.t.Errorf("the observer got %q, want %q", f.events, want)
	}
	f.events = nil
}

// subscriptionEndings returns all ways in which a subscription to the key "k" can end.
func subscriptionEndings() map[string]func(f *observedClient, l *loop, c *conn) {
	set := func(l *loop, c *conn) (*channel.Channel, uint32) {
		ref := l.subs.ByName(c, subscriptionName{name: "k"}).ref
		return l.subs.Set(ref).channel, ref
	}
	credential := message.Credential{Kind: message.RegisteredToken, Hash: [32]byte{0: 1, 31: 1}, RecheckIn: time.Hour}
	return map[string]func(f *observedClient, l *loop, c *conn){
		"unsubscribe":      func(f *observedClient, _ *loop, _ *conn) { f.session.Unsubscribe("k", Live) },
		"unsubscribe all":  func(f *observedClient, _ *loop, _ *conn) { f.session.UnsubscribeAll() },
		"end by protocol":  func(f *observedClient, _ *loop, _ *conn) { f.session.Subscription("k").End(Kicked) },
		"close by request": func(f *observedClient, _ *loop, _ *conn) { f.session.Disconnect() },
		"end of input":     func(_ *observedClient, l *loop, c *conn) { l.handleEOF(c) },
		"write failure": func(f *observedClient, l *loop, c *conn) {
			f.engine.fails[c.fd] = true
			f.push("k", "x")
		},
		"slow client": func(f *observedClient, l *loop, c *conn) {
			f.engine.full[c.fd] = true
			for range 2 {
				l.sender.Send(l, c, make([]byte, testLimits().MaxPendingBytes), 1)
			}
		},
		"memory limit": func(_ *observedClient, l *loop, c *conn) {
			limits := testLimits()
			limits.MaxMemory = 1 << 10
			l.g.SetLimits(limits)
			c.in = newBuffer(make([]byte, 2<<10))
			l.memory.Update(c)
			l.memory.Enforce(l, turnBudget)
		},
		"kick": func(_ *observedClient, l *loop, c *conn) {
			ch, ref := set(l, c)
			l.Kick(ch, ref, nil, make(chan int, 1))
		},
		"kick by token": func(f *observedClient, l *loop, c *conn) {
			f.session.Admit(grant.New(nil, grant.Request{Key: "k", Credential: credential}))
			ch, ref := set(l, c)
			l.Kick(ch, ref, []uint64{credential.Tag()}, make(chan int, 1))
		},
		"token expiry": func(f *observedClient, l *loop, c *conn) {
			f.session.Admit(grant.New(nil, grant.Request{Key: "k", Credential: credential}))
			l.g.cfg.Access = failingAccess{l.g.cfg.Access, new(message.ErrToken)}
			l.tokens.QueueCheck(l, c)
		},
		"token revocation": func(f *observedClient, l *loop, c *conn) {
			f.session.Admit(grant.New(nil, grant.Request{Key: "k", Credential: credential}))
			l.tokens.endWithdrawn(l, c, func(message.Signer) bool { return true })
		},
		"lost messages": func(_ *observedClient, l *loop, c *conn) { l.DisconnectForGap(set(l, c)) },
		"key moved": func(_ *observedClient, l *loop, c *conn) {
			ch, ref := set(l, c)
			l.DisconnectMoved(ch, ref, make(chan int, 1))
		},
		"drain":    func(_ *observedClient, l *loop, c *conn) { l.drain.disconnect(l, c, 0) },
		"shutdown": func(_ *observedClient, l *loop, _ *conn) { l.drain.DisconnectAll(l, make(chan struct{}, 1)) },
		"stop":     func(_ *observedClient, l *loop, _ *conn) { l.closeAll() },
		"handover": func(_ *observedClient, l *loop, c *conn) {
			l.poll = &pushEngine{fakeEngine: *l.poll.(*fakeEngine)}
			l.setup.detach(l, c)
		},
	}
}

func TestEveryEndOfSubscriptionIsAnnouncedOnce(t *testing.T) {
	t.Parallel()
	for name, end := range subscriptionEndings() {
		// The first subscription of a connection is stored differently from the others.
		for _, isFirst := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, first=%v", name, isFirst), func(t *testing.T) {
				f := newObservedClient(t)
				if !isFirst {
					f.join(Join{Key: "unobserved"})
				}
				f.join(Join{Key: "k", Info: "ann"})
				f.wantEvents("joined k as ann")
				f.run(func() { end(f, f.loop, f.session.c) })
				f.wantEvents("left k")
				f.run(f.closeAll)
				f.wantEvents()
				if rooms := &f.subs.Rooms; rooms.byKey != nil || rooms.details != nil {
					t.Errorf("the loop still has the rooms %v and the details %v", rooms.byKey, rooms.details)
				}
			})
		}
	}
}

func TestObserverSeesKeyOnceForAllKindsOfSubscription(t *testing.T) {
	t.Parallel()
	f := newObservedClient(t)
	for _, way := range []Way{Live, Live, Shard} {
		f.join(Join{Key: "k", Way: way, Info: "ann"})
	}
	f.wantEvents("joined k as ann")
	f.run(func() { f.session.Unsubscribe("k", Live) })
	f.wantEvents()

	// The Observer must be notified that the client has left, even though a blocking read still
	// waits on the key.
	f.run(func() { f.blockedReads.follow(f.loop, f.session.c, &blockedRead{Wait: &Wait{Keys: []string{"k"}}}) })
	f.run(func() { f.session.Unsubscribe("k", Shard) })
	f.wantEvents("left k")
	f.join(Join{Key: "k", Info: "bob"})
	f.run(f.closeAll)
	f.wantEvents("joined k as bob", "left k")
}

func TestObserverIgnoresPatternsWatchersAndRefusedSubscriptions(t *testing.T) {
	t.Parallel()
	f := newObservedClient(t)
	f.join(Join{Key: "k*", Way: Pattern, Info: "ann"})
	f.join(admitted(Join{Key: "watched", Watch: true, Notices: true}))
	f.join(Join{Key: "k", Token: "wrong", Info: "ann", Secret: true})
	f.run(f.closeAll)
	f.wantEvents()
}
