package gateway

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"gopush/internal/message"
)

// userLog is a UserObserver that records its calls.
type userLog []string

func (u *userLog) Online(user string)  { *u = append(*u, "+"+user) }
func (u *userLog) Offline(user string) { *u = append(*u, "-"+user) }

// userLoop is a loop that has a UserObserver.
type userLoop struct {
	*observedClient
	calls userLog
}

func newUserLoop(t *testing.T) *userLoop {
	f := &userLoop{observedClient: newObservedClient(t)}
	f.g.users.Init(&f.calls)
	return f
}

func (f *userLoop) connect(user string) Session {
	s := Session{f.loop, f.dial()}
	f.setup.startSubscriber(f.loop, s.c, plainProtocol{}, new([]int64{0}), nil)
	f.run(func() { s.SetIdentity(message.Identity{User: user}) })
	return s
}

// wantCalls checks the calls of the UserObserver since the last check.
func (f *userLoop) wantCalls(want ...string) {
	f.t.Helper()
	if !slices.Equal(f.calls, want) {
		f.t.Errorf("the observer got %q, want %q", f.calls, want)
	}
	f.calls = nil
}

func TestUserIsOnlineUntilLastConnectionClosesInAnyOrder(t *testing.T) {
	t.Parallel()
	for _, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		f := newUserLoop(t)
		all := []Session{f.connect("a"), f.connect("a"), f.connect("a")}
		f.wantCalls("+a")
		for closed, i := range order {
			f.wantCalls()
			if got := len(f.g.users.Numbers("a")); got != 3-closed || !f.g.HasUser("a") {
				t.Fatalf("order %v: the index has %d connections after %d were closed", order, got, closed)
			}
			f.run(func() { all[i].CloseForGood(CloseCode{4501, "banned"}) })
			f.run(func() { f.close(all[i].c, PeerClosed) })
		}
		f.wantCalls("-a")
		if f.g.HasUser("a") || f.g.NumUsers() != 0 || f.users.identified != nil || f.users.closeCodes != nil {
			t.Errorf("order %v: the gateway still knows the user", order)
		}
	}
}

func TestNewIdentityMovesConnectionToItsUser(t *testing.T) {
	t.Parallel()
	f := newUserLoop(t)
	s := f.connect("a")
	f.run(func() { s.SetIdentity(message.Identity{User: "a", Info: "1"}) })
	f.wantCalls("+a")
	f.run(func() { s.SetIdentity(message.Identity{User: "b"}) })
	f.wantCalls("-a", "+b")
	if got := slices.Collect(f.g.Users()); !slices.Equal(got, []string{"b"}) {
		t.Errorf("Users() = %q, want b", got)
	}
	f.run(func() { s.SetIdentity(message.Identity{Info: "2"}) })
	f.wantCalls("-b")
	if got := s.Identity(); got.User != "" || got.Info != "2" {
		t.Errorf("Identity() = %+v, want an anonymous client with the info 2", got)
	}
}

func TestVisitUserFindsOnlyOpenConnectionsOfThatUser(t *testing.T) {
	t.Parallel()
	f := newUserLoop(t)
	open, closing := f.connect("a"), f.connect("a")
	f.connect("b")
	f.run(closing.Disconnect)
	var got []string
	for _, user := range []string{"a", "", "nobody"} {
		if err := f.g.VisitUser(t.Context(), user, func(s Session) { got = append(got, s.ClientID()) }); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{open.ClientID()}; !slices.Equal(got, want) || open.ClientID() == closing.ClientID() {
		t.Errorf("visited %q, want %q and not %q", got, want, closing.ClientID())
	}
}

func TestIdentityThatWasRevokedDuringItsCheckClosesConnection(t *testing.T) {
	t.Parallel()
	f := newUserLoop(t)
	var log bytes.Buffer
	f.g.cfg.Log = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	f.connect("a")
	f.connect("banned")
	f.wantCalls("+a", "+banned", "-banned")
	if line := log.String(); !strings.Contains(line, "reason=disconnected") || !strings.Contains(line, "user=banned") {
		t.Errorf("the log has %q, want the reason and the user", line)
	}
}

// A ban must not report success if it has not reached the user's connections.
func TestVisitUserFailsIfABusyLoopOutlastsItsContext(t *testing.T) {
	t.Parallel()
	f := newUserLoop(t)
	f.connect("a")
	f.loop.mu.Lock()
	defer f.loop.mu.Unlock()
	if err := f.g.VisitUser(canceledContext(), "a", func(Session) {}); err == nil {
		t.Error("VisitUser succeeded without visiting the connection")
	}
}

// allowOneConnectionPerUser applies to the connections that are added afterwards.
func (f *redisLoop) allowOneConnectionPerUser() {
	limits := testLimits()
	limits.MaxPerUser = 1
	f.g.SetLimits(limits)
	f.ln.kind = Public
}

func TestRequestThatExceedsTheUserLimitHasNoEffect(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	f.allowOneConnectionPerUser()
	login := &readFunc{read: func(s Session, in []byte, do *Step) int {
		s.SetIdentity(message.Identity{User: "ann"})
		do.Reply = append(do.Reply, "welcome"...)
		return len(in)
	}}
	for _, want := range []string{"welcome", ""} {
		c := f.dialSpeaking(login, 0)
		f.sendRaw(c, "login")
		f.want(c, want)
	}
}
