package users

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/access/auth"
	"gopush/internal/channel"
	"gopush/internal/gateway"
	"gopush/internal/gateway/gatewaytest"
	"gopush/internal/message"
	"gopush/internal/message/grant"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// expect compares the text of a result with the wanted one.
func expect(t *testing.T, what string, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("%s: got %q, want %q", what, fmt.Sprint(got), want)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// inBubble runs a parallel test in which waiting takes no time. The fixture's clock stands still.
func inBubble(t *testing.T, test func(*testing.T, *fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, newFixture(t)) })
}

// node returns a node without connections. It learns of the other nodes only from the store.
func (f *fixture) node(t *testing.T) *Service {
	s := f.open(t)
	s.SetGateway(emptyGateway{})
	s.SetPositions(lastingPositions{})
	return s
}

func TestRevokeReturnsWhenAllNodesCanKnow(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		for i, tt := range []struct {
			isShared bool
			lead     int64 // of the clock of a backend, in seconds
			want     string
		}{{false, 0, "600ms"}, {true, 0, "1s"}, {true, 2, "2.6s"}, {true, 30, "1s"}} {
			f.cfg.IsShared = tt.isShared
			s, user, began := f.node(t), fmt.Sprint(i), time.Now()
			s.Accept(user, f.now.Unix()+tt.lead)
			must(s.Revoke(t.Context(), user))
			expect(t, fmt.Sprint(tt), time.Since(began), tt.want)
		}
	})
}

func TestRevocationCoversTokensFromAClockThatIsAhead(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		here, other, now := f.node(t), f.node(t), f.now.Unix()
		f.failures = 1
		other.Accept("ann", now+10)
		go other.notes.run(t.Context())
		time.Sleep(2 * saveInterval)
		expect(t, "unsaved notes", len(other.notes.find(func(*store.Item) bool { return true })), "0")

		here.Accept("ann", now+20)
		here.Accept("bob", now+30)
		must(here.Revoke(t.Context(), "ann"))
		expect(t, "revoked", []bool{here.Revoked("ann", now+10), here.Revoked("ann", now+20), here.Revoked("ann", now+30)}, "[true true false]")
	})
}

func TestOnlyUnreachableNodesOfASharedStoreGetAReminder(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		for _, tt := range []struct {
			isShared bool
			missing  []string
			want     string
		}{{true, nil, "false"}, {false, []string{"n2"}, "false"}, {true, []string{"n2"}, "true"}} {
			f.cfg.IsShared, f.cfg.Nodes = tt.isShared, peers.Single{Unreachable: func(context.Context) []string { return tt.missing }}
			expect(t, "missing", must(f.node(t).Revoke(t.Context(), "ann")).Missing, fmt.Sprint(tt.missing))
			expect(t, fmt.Sprint(tt), must(f.GetItems(t.Context(), revokedSet, []string{reminderName}))[0] != nil, tt.want)
		}
	})
}

type failingPositions struct{ lastingPositions }

func (failingPositions) KeptUntil(context.Context, string) (time.Time, error) {
	return time.Time{}, io.EOF
}

type failingGateway struct{ emptyGateway }

func (failingGateway) VisitUserOrMember(context.Context, string, func(gateway.Session)) error {
	return io.EOF
}

func TestRevokeReportsEveryFailureImmediately(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		for name, damage := range map[string]func(*Service){
			"positions": func(s *Service) { s.SetPositions(failingPositions{}) },
			"gateway":   func(s *Service) { s.SetGateway(failingGateway{}) },
			"devices":   func(s *Service) { s.OnRevoke(func(context.Context, string) error { return io.EOF }) },
		} {
			s, began := f.node(t), time.Now()
			damage(s)
			_, err := s.RevokeForErasure(t.Context(), "ann")
			expect(t, name, err, "EOF")
			expect(t, name+": the wait", time.Since(began), "0s")
		}
		expect(t, "the other nodes are reminded", must(f.GetItems(t.Context(), revokedSet, []string{reminderName}))[0] != nil, "true")
	})
}

// visitedUsers is a gateway that reports whose connections it is asked to close.
type visitedUsers struct {
	emptyGateway
	users chan string
}

func (v visitedUsers) VisitUserOrMember(_ context.Context, user string, _ func(gateway.Session)) error {
	v.users <- user
	return nil
}

func TestRunningNodeFindsRevocationsInTheStore(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.storeRevocation(t, "before the start", 0)
		f.cfg.Removals = new(grant.Removals)
		s, g := f.node(t), visitedUsers{users: make(chan string, 10_000)}
		s.SetGateway(g)
		f.storeRevocation(t, "ann", 0)
		f.storeRevocation(t, "restored", 2*time.Hour)
		must(0, f.PutItems(t.Context(), []store.Item{{Set: revokedSet, Name: "damaged"}}))

		go s.followRevocations(t.Context())
		time.Sleep(5 * syncInterval)
		expect(t, "users whose connections were closed", len(g.users), "1")
		expect(t, "requests in progress end", f.cfg.Removals.Affect(&grant.Request{User: "ann"}), "true")
		time.Sleep(fullSyncInterval)
		expect(t, "after a full read", len(g.users), "2")
	})
}

func TestOnlyASharedStoreIsReadAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.cfg.IsShared = false
		s := f.node(t)
		f.failures, f.now = 10, f.now.Add(time.Minute)
		time.Sleep(time.Minute)
		expect(t, "catching up", errors.Join(s.CatchUp(t.Context()), s.AwaitRevocations(t.Context())), "<nil>")
		_, err := Open(t.Context(), f.cfg)
		expect(t, "the start fails", errors.Is(err, message.ErrUnavailable), "true")
	})
}

// brokenItems is a store that cannot be read.
type brokenItems struct {
	store.Items
	err error
}

func (b brokenItems) ListItems(context.Context, string, string, string, int) ([]store.Item, error) {
	return nil, b.err
}

func (b brokenItems) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	if set == returnedSet {
		return nil, b.err
	}
	return b.Items.GetItems(ctx, set, names)
}

func TestStartWaitsOnlyForTemporaryFailures(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		for cause, want := range map[error]string{io.EOF: "0s", message.ErrUnknown: "3s", context.DeadlineExceeded: "3s"} {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			began := time.Now()
			_, _ = Open(ctx, Config{Nodes: f.cfg.Nodes, Store: brokenItems{err: cause}, IsShared: true, StoreTimeout: time.Second})
			cancel()
			expect(t, cause.Error(), time.Since(began), want)
		}
	})
}

func TestUserIsBannedUntilAnyNodeSeesAReturn(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		ctx, s, all := t.Context(), f.node(t), []string{"accepted", "signed-in", "stays-out"}
		for _, user := range all {
			must(s.Revoke(ctx, user))
		}
		old, fresh := f.now.Unix(), f.now.Unix()+1
		f.now = f.now.Add(time.Second)
		expect(t, "an old token", s.Accept("stays-out", old), "false")
		expect(t, "an old sign-in", s.SignIn(ctx, "stays-out", old), auth.ErrRevoked.Error())
		expect(t, "a new token", s.Accept("accepted", fresh), "true")
		must(0, errors.Join(s.SignIn(ctx, "signed-in", fresh), s.notes.save(ctx)))
		expect(t, "on another node", must(f.node(t).Banned(ctx, all)), "[stays-out]")

		f.failures = 1
		s.Accept("accepted", fresh)
		s.Accept("other", fresh)
		expect(t, "other visits need no write", errors.Join(s.SignIn(ctx, "other", fresh), s.notes.save(ctx)), "<nil>")
		f.failures = 0

		first := s.RevokedAt("accepted")
		must(s.Revoke(ctx, "accepted"))
		s.revocations.markReturned("accepted", first.UnixMilli())
		expect(t, "after a second ban", must(s.Banned(ctx, all)), "[accepted stays-out]")
		expect(t, "between the bans", s.RevokedAt("accepted").Sub(first), "1s")
	})
}

func TestBanOfVersion030EndsWhenItsUserIsSeen(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		ctx, cutoff, all := t.Context(), f.now.Unix(), []string{"unseen", "closed", "later", "online", "was-online", "current"}
		items := []store.Item{
			{Set: seenSet, Name: "closed", Version: (cutoff + 1) * 1000},
			{Set: seenSet, Name: "later", Version: (cutoff + 2) * 1000},
			{Set: seenSet, Name: "online", Version: cutoff * 1000, Value: []byte("n1")},
			{Set: seenSet, Name: "was-online", Version: cutoff*1000 - 1, Value: []byte("n1")},
			{Set: seenSet, Name: "current", Version: (cutoff + 9) * 1000},
		}
		for _, user := range all[:5] {
			items = append(items, store.Item{Set: revokedSet, Name: secondName(cutoff) + user, Expires: f.now.Add(day)})
		}
		must(0, f.PutItems(ctx, items))
		f.storeRevocation(t, "current", 0)

		s := f.node(t)
		expect(t, "banned", must(s.Banned(ctx, all)), "[unseen closed was-online current]")
		f.now = f.now.Add(day)
		expect(t, "after their end", must(s.Banned(ctx, all)), "[current]")

		f.now, s.cfg.Store = f.now.Add(-day), brokenItems{f.Items, io.EOF}
		_, err := s.Banned(ctx, all)
		expect(t, "the returns cannot be read", errors.Is(err, io.EOF), "true")
	})
}

func TestErasureIsRememberedAfterALaterBan(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		s, erased := f.node(t), f.now
		state := func() []bool {
			return []bool{s.revocations.isErased("ann"), s.WasErased("ann", erased), s.WasErased("ann", erased.Add(time.Second)), s.ErasedAt("ann").Equal(erased)}
		}
		must(s.RevokeForErasure(t.Context(), "ann"))
		expect(t, "erased", state(), "[true true false true]")
		s.Accept("ann", erased.Unix()+1)
		expect(t, "returned", state(), "[false true false true]")
		must(s.Revoke(t.Context(), "ann"))
		expect(t, "banned", state(), "[false false false true]")
	})
}

// openAccess is a gateway.Access that admits everybody.
type openAccess struct{ gateway.Access }

func (openAccess) AcceptIdentity(message.Identity) bool         { return true }
func (openAccess) Review(gateway.Session, []gateway.Join)       {}
func (openAccess) WantsToken(*gateway.Join) bool                { return false }
func (openAccess) Stamp() grant.Stamp                           { return 0 }
func (a openAccess) Grant(r grant.Request) (grant.Grant, error) { return grant.New(a, r), nil }

func TestRevocationClosesTheConnectionsThatItCovers(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name          string
		made, arrives time.Duration // since the connections have opened
		isRepeated    bool          // a later revocation, which covers all tokens, has arrived first
		wantOpen      string        // an old token, a token from the future, and a member
	}{
		{"in time", -time.Hour, -time.Hour, false, "[false false false]"},
		{"before the connections", -time.Hour, 0, false, "[false true true]"},
		{"after the connections", time.Hour, 2 * day, false, "[false true false]"},
		{"overtaken", -time.Hour, 0, true, "[false false true]"},
	} {
		f, now := newFixture(t), time.Now()
		f.now = now.Add(tt.arrives)
		s, g := f.node(t), startGateway(t)
		s.SetGateway(g)
		old, future, member := connect(g, 1), connect(g, now.Add(3*time.Hour).Unix()), g.Connect(gateway.Public)
		member.Do(func(_ gateway.Session, do *gateway.Step) {
			roster := gateway.RosterRequest{Member: &gateway.Member{User: "ann"}}
			do.Join = []gateway.Join{{Key: "k", Roster: roster, Encoding: gatewaytest.Payloads{}}}
		})

		if tt.isRepeated {
			s.revocations.add(revocation{"ann", termsAt(now.Add(4 * time.Hour))})
		}
		must(s.revokeLocal(t.Context(), revocation{"ann", termsAt(now.Add(tt.made))}))
		expect(t, tt.name, []bool{old.IsOpen(), future.IsOpen(), member.IsOpen()}, tt.wantOpen)
	}
}

func startGateway(t *testing.T) *gatewaytest.Gateway {
	return gatewaytest.Start(t, channel.Config{Store: memory.New(memory.Config{})}, gateway.Config{Access: openAccess{}})
}

// connect opens a connection of the user "ann".
func connect(g *gatewaytest.Gateway, issuedAt int64) *gatewaytest.Conn {
	c := g.Connect(gateway.Public)
	c.Do(func(s gateway.Session, _ *gateway.Step) {
		s.SetIdentity(message.Identity{User: "ann", IssuedAt: issuedAt})
	})
	return c
}

func TestDisconnectClosesOneOrAllConnections(t *testing.T) {
	t.Parallel()
	s, g := newFixture(t).node(t), startGateway(t)
	s.SetGateway(g)
	var id string
	for range 3 {
		connect(g, 0).Do(func(s gateway.Session, _ *gateway.Step) { id = s.ClientID() })
	}
	expect(t, "one", must(s.Disconnect(t.Context(), Selection{User: "ann", Client: id})).Closed, "1")
	expect(t, "all", must(s.Disconnect(t.Context(), Selection{User: "ann"})).Closed, "2")
}
