package postgres_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
	"gopush/internal/store/postgres"
	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

func TestRestartAndCrashLoseNothing(t *testing.T) {
	t.Parallel()
	p := server.StartPostgres(t)
	url := urlWithMinimalRights(p.Database)
	s := openWatched(t, url)
	for _, stop := range []func(){p.Kill, p.Stop, func() { p.Kill(); p.MustRestart(); p.Stop() }} {
		e := s.push("k")
		stop()
		p.MustRestart()
		s.wantNoLoss(e)
	}
	e := s.push("k")
	s.Close()
	p.Kill()
	p.MustRestart()
	openWatched(t, url).wantNoLoss(e)
}

// The promoted standby has no synchronous standby itself, which does not matter.
func TestSynchronousFailoverLosesNothing(t *testing.T) {
	t.Parallel()
	p := startSyncPair(t)
	other := openWatched(t, p.url)
	epoch, err := p.store.BeginEpoch(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	first, second := p.store.push("a"), other.push("b")
	p.failOver()
	p.store.wantNoLoss(second)
	other.wantNoLoss(first)
	p.store.wantNoLoss(p.store.push("a"))
	late := openWatched(t, p.url)
	late.wantNoLoss(second)
	if before, after := p.store.WaitsForReplicas(), late.WaitsForReplicas(); !before || after {
		t.Errorf("WaitsForReplicas = %v for a store opened before the failover and %v for one opened after it, want true and false", before, after)
	}
	if got, err := p.store.SetLimitIn(t.Context(), epoch.Number, "n", 1); got != epoch || err != nil {
		t.Errorf("SetLimitIn = %+v, %v; want the unchanged epoch %+v", got, err, epoch)
	}
}

// The promoted standby waits for a synchronous standby itself, which must not hide the loss.
func TestAsynchronousFailoverIsLoss(t *testing.T) {
	t.Parallel()
	p, ctx := startAsyncPair(t), t.Context()
	s, other := p.store, openWatched(t, p.url)
	idle := s.push("idle")
	s.push("k")
	p.cutStandby()
	lost, lostKey := s.push("k"), other.push("new")
	limit := message.IDAt(time.Now().Add(time.Hour))
	epoch, err := s.BeginEpoch(ctx, 1000)
	if err = errors.Join(err, s.SetIDLimit(ctx, "n", limit)); err != nil {
		t.Fatal(err)
	}
	p.standby.Set("synchronous_standby_names", "missing")
	p.failOver()

	since := s.wantLoss(lost)
	s.wantLoss(lostKey)
	s.wantLoss(idle) // The store cannot know which keys have lost messages.
	if got := other.wantLoss(lost); got != since {
		t.Errorf("the second node has declared the loss again: Since = %d, want %d", got, since)
	}
	if got, err := s.IDLimit(ctx); got < limit || err != nil {
		t.Errorf("IDLimit = %d, %v; want at least the lost limit %d", got, err, limit)
	}

	p.standby.Set("synchronous_standby_names", "")
	s.waitForWrites()
	if got := other.wantLoss(lost); got != since {
		t.Errorf("the changed setting has made the second node declare the loss again: Since = %d, want %d", got, since)
	}
	_, err = s.ClaimKey(ctx, "unclaimed", store.Owner{Name: "n", Epoch: epoch.Number})
	if owned, ok := errors.AsType[*store.OwnedError](err); !ok || owned.Epoch <= epoch.Number {
		t.Errorf("a claim in the lost epoch %d gets %v, want an OwnedError with a later epoch", epoch.Number, err)
	}
	for _, key := range []string{"k", "without a row"} {
		m := message.Message{Key: key, ID: limit + message.IDStep, Prev: store.AnyPrev, Expires: time.Now().Add(time.Hour)}
		err := s.Append(ctx, []store.Entry{{Message: m, Owner: &store.Owner{Name: "n", Epoch: epoch.Number}}})[0]
		if !errors.As(err, new(*store.OwnedError)) {
			t.Errorf("an append to %q in the lost epoch gets %v, want an OwnedError", key, err)
		}
	}
	if got, err := s.SetLimitIn(ctx, epoch.Number, "n", limit); got.Number <= epoch.Number || got.LowerBound < limit || err != nil {
		t.Errorf("SetLimitIn = %+v, %v; want an epoch after %d, above the ID %d", got, err, epoch.Number, limit)
	}
	s.push("new")
	if next := s.push("k"); next.Prev <= lost.ID {
		t.Errorf("the next message follows %d, want an ID above the lost %d", next.Prev, lost.ID)
	}
}

// The pool reuses a connection without testing it if it was idle for less than a second. This
// failover is usually quicker, so the store must close the connections to the former server itself.
func TestNoCallFailsOnceAQuickFailoverIsNoticed(t *testing.T) {
	t.Parallel()
	p := startAsyncPair(t)
	p.cutStandby()
	p.standby.Promote()
	p.store.push("k")
	p.primary.Kill()
	p.store.waitForWrites()
	if _, err := p.store.Info(t.Context(), "k"); err != nil {
		t.Errorf("Info fails although the store reports a working server: %v", err)
	}
}

// The store's connections to the pooler outlast the failover.
func TestFailoverIsNoticedBehindPgBouncer(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	p := serverPair{primary: primary, standby: primary.StartStandby()}
	address := testkit.NewSwitchProxy(t, primary.Addr)
	s := openWatched(t, server.StartPgBouncer(t, primary.Via(address.Addr())).URL())
	s.push("k")
	p.cutStandby()
	lost := s.push("k")
	p.standby.Promote()
	address.Target.Store(&p.standby.Addr)
	p.primary.Kill()
	s.wantLoss(lost)
}

// The primary stopped replicating synchronously, but the standby's copy of the table terms still
// says that commits are synchronous.
func TestFailoverAfterSynchronousReplicationEndedIsLoss(t *testing.T) {
	t.Parallel()
	p := startSyncPair(t)
	p.store.push("k")
	p.cutStandby()
	p.primary.Set("synchronous_standby_names", "")
	lost := p.store.push("k")
	p.failOver()
	p.store.wantLoss(lost)
}

// The primary has a synchronous standby all the time, but another standby is promoted.
func TestFailoverToWrongStandbyIsLoss(t *testing.T) {
	t.Parallel()
	p := startAsyncPair(t)
	p.primary.StartSyncStandby()
	p.store.push("k")
	p.cutStandby()
	lost := p.store.push("k")
	p.failOver()
	p.store.wantLoss(lost)
}

func TestFailoverWithoutRunningNodeIsLoss(t *testing.T) {
	t.Parallel()
	p := startSyncPair(t)
	e := p.store.push("k")
	p.store.Close()
	p.failOver()
	openWatched(t, p.url).wantLoss(e)
}

func TestStartingNodeWaitsForRunningNodeAfterFailover(t *testing.T) {
	t.Parallel()
	primary := server.StartPostgres(t)
	p := serverPair{primary: primary, standby: primary.StartSyncStandby()}
	address := testkit.NewSwitchProxy(t, primary.Addr)
	running := openWatched(t, primary.Via(address.Addr()).URL())
	if err := enter(t, running.Store, store.Process{Name: "running", Address: "?"}); err != nil {
		t.Fatal(err)
	}
	e := running.push("k")
	p.failOver()

	_, err := postgres.Open(postgres.Config{DB: pg.Config{URL: p.standby.URL()}})
	if !errors.Is(err, store.ErrUnavailable) || !strings.Contains(err.Error(), "waits up to 10 s") {
		t.Fatalf("Open = %v, want an error that says what the node waits for", err)
	}
	address.Target.Store(&p.standby.Addr)
	running.wantNoLoss(e)
	openWatched(t, p.standby.URL()).wantNoLoss(e)
}

func TestStartingNodeWaitsForDeadNodesOnlyForAWhile(t *testing.T) {
	t.Parallel()
	p := startSyncPair(t)
	p.primary.Exec("SELECT gopush.announce_v1('id', 'dead', '?', 'alone', false, false)")
	e := p.store.push("k")
	p.store.Close()
	p.failOver()
	if _, err := postgres.Open(postgres.Config{DB: pg.Config{URL: p.url}}); !errors.Is(err, store.ErrUnavailable) {
		t.Fatalf("Open = %v, want ErrUnavailable", err)
	}
	p.standby.Exec("UPDATE gopush.terms SET doubted = doubted - interval '10 s'")
	openWatched(t, p.url).wantLoss(e)
}
