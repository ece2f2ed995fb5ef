package gateway

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"gopush/internal/message"
	"gopush/internal/message/grant"
)

// noticing is like the encoding "plain", with one line for all notices of a write.
type noticing struct{ plain }

func (noticing) AppendNotices(dst []byte, _ string, notices []Notice) []byte {
	for _, n := range notices {
		dst = append(append(dst, map[bool]string{false: "+", true: "-"}[n.Left]...), n.Member.User...)
	}
	return append(dst, '\n')
}

// roomLoop is a loop that observes all keys. It is its own Observer.
type roomLoop struct {
	*redisLoop
	rooms    *Rooms
	tracking Tracking
	calls    []string // of Listening and Occupied
}

// testRoom runs a test with a roomLoop. The clock stands still, so passes never pause.
func testRoom(t *testing.T, test func(t *testing.T, f *roomLoop)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &roomLoop{redisLoop: newRedisLoop(t), tracking: TrackMembers | TrackNotices}
		f.g.loops = []*loop{f.loop}
		f.rooms = f.g.Observe(f)
		test(t, f)
	})
}

func (f *roomLoop) Tracking(string) Tracking { return f.tracking }

func (f *roomLoop) Announce(string, Notice) {}

func (f *roomLoop) Listening(_ string, yes bool) {
	f.calls = append(f.calls, fmt.Sprint("listening ", yes))
}

func (*roomLoop) Subscribed(string, Session) {}

func (f *roomLoop) Occupied(_ string, yes bool) {
	f.calls = append(f.calls, fmt.Sprint("occupied ", yes))
}

// admitted returns j with a grant, so that it may ask for notices in a key without a namespace.
func admitted(j Join) Join {
	j.Admit(grant.New(nil, grant.Request{Key: j.Key}))
	return j
}

// enter connects a user and subscribes it to the key "k". It does not run a turn.
func (f *roomLoop) enter(user string, j Join) *conn {
	c := f.dial()
	Session{f.loop, c}.SetIdentity(message.Identity{User: user})
	j.Key, j.Encoding = "k", noticing{}
	f.setup.startSubscriber(f.loop, c, plainProtocol{}, new([]int64{0}), []Join{admitted(j)})
	return c
}

func (f *roomLoop) wantMembers(which Tracking, want ...string) {
	f.t.Helper()
	answer := make(chan []message.Sender, 1)
	f.subs.Rooms.Collect(f.loop, "k", which, answer)
	f.turn()
	var got []string
	for _, m := range <-answer {
		got = append(got, m.User)
	}
	if !slices.Equal(got, want) {
		f.t.Errorf("the members are %q, want %q", got, want)
	}
}

func TestListenersGetSeveralNoticesInOneWrite(t *testing.T) {
	testRoom(t, func(_ *testing.T, f *roomLoop) {
		ann, bob, eve := f.enter("ann", Join{Notices: true}), f.enter("bob", Join{}), f.enter("eve", Join{Notices: true})
		f.turn()
		f.want(ann, "+ann+bob+eve\n")
		f.want(bob, "")
		f.want(eve, "+eve\n")

		f.rooms.Notify("k", []Notice{{Member: message.Sender{User: "remote"}}})
		Session{f.loop, ann}.Subscription("k").StopNotices()
		f.turn()
		f.want(ann, "")
		f.want(eve, "+remote\n")
	})
}

func TestClientThatSubscribesAgainDoesNotGetItsOwnLeave(t *testing.T) {
	testRoom(t, func(_ *testing.T, f *roomLoop) {
		ann, bob := f.enter("ann", Join{Notices: true}), f.enter("bob", Join{Notices: true})
		Session{f.loop, bob}.Unsubscribe("k", Live)
		f.subs.Subscribe(f.loop, bob, []Join{admitted(Join{Key: "k", Encoding: noticing{}, Notices: true})})
		f.turn()
		f.want(ann, "+ann+bob-bob+bob\n")
		f.want(bob, "+bob\n")
	})
}

func TestSubscribersCanBeLeftOutOfPresenceOrNotices(t *testing.T) {
	testRoom(t, func(_ *testing.T, f *roomLoop) {
		admin := f.enter("admin", Join{Watch: true, Notices: true})
		f.enter("unlisted", Join{Unlisted: true})
		f.enter("unannounced", Join{Unannounced: true})
		f.turn()
		f.want(admin, "+unlisted\n")
		f.wantMembers(TrackMembers, "unannounced")
		f.wantMembers(TrackNotices, "unlisted")
	})
}

func TestNoticesForSlowClientAreDroppedAndItsMessagesAreNot(t *testing.T) {
	testRoom(t, func(t *testing.T, f *roomLoop) {
		limits := testLimits()
		limits.MaxPendingMessages, limits.MaxPendingBytes = 2, 200
		f.g.SetLimits(limits)
		ann := f.enter("ann", Join{Notices: true})
		f.engine.full[ann.fd] = true
		for range 100 {
			f.turn()
			f.enter(strings.Repeat("x", 300), Join{})
		}
		f.push("k", "first")
		f.push("k", "second")
		f.turn()
		f.engine.makeWritable(f.loop, ann)
		if got := f.got[ann.fd].String(); ann.isClosing() || !strings.HasPrefix(got, "+ann\nM k") || !strings.HasSuffix(got, "second\n") {
			t.Errorf("the slow client got %.200q, want its join and both messages", got)
		}
		if got := f.rooms.NoticeStats.DroppedSlow.Load(); got != 100 {
			t.Errorf("%d notices count as dropped, want 100", got)
		}
	})
}

func TestJoinsAboveTheRateAreDroppedAndLeavesOfAFailedNodeAreNot(t *testing.T) {
	testRoom(t, func(t *testing.T, f *roomLoop) {
		const members = 10_000
		writes := 0
		f.engine.onWrite = func(int32, []byte) { writes++ }
		for i := range members {
			f.enter("u", Join{Notices: true})
			if i%100 == 99 {
				f.turn()
			}
		}
		stats := &f.rooms.NoticeStats
		sent, dropped := stats.Sent.Load(), stats.DroppedJoins.Load()
		if sent+dropped != members*(members+1)/2 || sent > noticeRate+members || writes > 5*members {
			t.Errorf("%d joins were sent in %d writes and %d dropped, want about %d sent and all others dropped", sent, writes, dropped, noticeRate)
		}
		f.rooms.Notify("k", slices.Repeat([]Notice{{Left: true}}, 3000))
		f.turn()
		if stats.Sent.Load()-sent != 3000*members {
			t.Errorf("%d leaves were sent, want %d", stats.Sent.Load()-sent, 3000*members)
		}
		if f.subs.Notices.bytes != 0 {
			t.Errorf("%d bytes of notices count as queued, want none", f.subs.Notices.bytes)
		}
	})
}

func TestRefreshAppliesTrackingToExistingSubscriptions(t *testing.T) {
	testRoom(t, func(t *testing.T, f *roomLoop) {
		track := func(tracking Tracking, wantCalls ...string) {
			t.Helper()
			f.tracking, f.calls = tracking, nil
			f.eachConn(func(c *conn) { f.subs.Rooms.Refresh(f.loop, c) })
			slices.Sort(f.calls)
			if !slices.Equal(f.calls, wantCalls) {
				t.Errorf("with the tracking %b, the observer got %q, want %q", tracking, f.calls, wantCalls)
			}
		}
		track(0)
		f.enter("admin", Join{Watch: true})
		track(TrackOccupancy)
		track(0)
		ann := f.enter("ann", Join{Notices: true})
		f.wantMembers(TrackMembers)

		track(TrackMembers|TrackNotices|TrackOccupancy, "listening true", "occupied true")
		f.enter("bob", Join{})
		f.wantMembers(TrackMembers, "ann", "bob")
		f.want(ann, "+bob\n")

		track(0, "listening false", "occupied false")
		f.enter("eve", Join{})
		f.wantMembers(TrackMembers)
		f.want(ann, "")
		f.closeAll()
		f.turn()
		if f.subs.Rooms.byKey != nil {
			t.Errorf("the loop still has the rooms %v", f.subs.Rooms.byKey)
		}
	})
}
