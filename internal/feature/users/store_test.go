package users

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
	"gopush/internal/peers"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// fixture is a store that can fail, and a clock. Several simulated nodes share it.
type fixture struct {
	store.Items
	cfg      Config
	now      time.Time
	failures int // number of further calls that fail

	afterList func() // if set, it is called once, before ListItems returns
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{now: time.Unix(1_800_000_000, 400e6)}
	now, keep := func() time.Time { return f.now }, func() time.Duration { return 24 * time.Hour }
	s := memory.New(memory.Config{Now: now})
	t.Cleanup(func() { s.Close() })
	f.Items = s
	f.cfg = Config{Nodes: peers.Single{Name: "n1"}, Store: f, IsShared: true, StoreTimeout: time.Minute, RevocationsKeep: keep, LastSeenKeep: keep, Now: now, Log: slog.New(slog.DiscardHandler)}
	return f
}

func (f *fixture) PutItems(ctx context.Context, items []store.Item) error {
	if f.failures > 0 {
		f.failures--
		return message.ErrUnavailable
	}
	return f.Items.PutItems(ctx, items)
}

func (f *fixture) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	if f.failures > 0 {
		f.failures--
		return nil, message.ErrUnavailable
	}
	if after := f.afterList; after != nil {
		f.afterList = nil
		defer after()
	}
	return f.Items.ListItems(ctx, set, from, to, limit)
}

func mustRevoke(t *testing.T, rs *revocations, user string) {
	t.Helper()
	r, err := rs.create(t.Context(), revocation{User: user})
	if err != nil {
		t.Fatal(err)
	}
	rs.add(r)
}

func TestRevocationCoversItsWholeSecondUntilItExpires(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	rs, second := newRevocations(&f.cfg), f.now.Unix()
	mustRevoke(t, rs, "a")
	for issuedAt, want := range map[int64]bool{0: true, second - 1: true, second: true, second + 1: false} {
		if got := rs.covers("a", issuedAt); got != want || rs.covers("b", issuedAt) {
			t.Errorf("a token issued at %d is revoked: %t, want %t, and only for the user a", issuedAt, got, want)
		}
	}
	f.now = f.now.Add(25 * time.Hour)
	if rs.covers("a", 0) {
		t.Error("the revocation applies after it has expired")
	}
	if err := rs.syncAll(t.Context()); err != nil || rs.count() != 0 {
		t.Errorf("%d expired revocations are kept, error %v", rs.count(), err)
	}
}

func TestRepeatedRevocationReplacesTheEarlierOne(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	rs := newRevocations(&f.cfg)
	for _, pause := range []time.Duration{0, 0, time.Hour} {
		f.now = f.now.Add(pause)
		mustRevoke(t, rs, "a")
		if n, err := f.CountItems(t.Context(), revokedSet); n != 1 || err != nil || !rs.covers("a", f.now.Unix()) {
			t.Errorf("the store has %d revocations, error %v; want one that covers the present", n, err)
		}
	}
}

func TestStartingNodeWaitsUntilItHasReadAllRevocations(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first, starting := newRevocations(&f.cfg), newRevocations(&f.cfg)
	const count = 2*itemsPerCall + 1
	for i := range count {
		mustRevoke(t, first, fmt.Sprint(i))
	}
	f.now, f.failures = f.now.Add(time.Hour), 1
	if err := starting.load(t.Context()); err != nil || starting.count() != count {
		t.Errorf("the node has read %d revocations, error %v; want %d", starting.count(), err, count)
	}
}

func TestNodeFrozenWhileReadingRevocationsReadsThemAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		other, frozen := newRevocations(&f.cfg), newRevocations(&f.cfg)
		f.afterList = func() {
			time.Sleep(10 * time.Second)
			mustRevoke(t, other, "a")
		}
		if err := frozen.syncIfOutdated(t.Context()); err != nil || !frozen.covers("a", 0) {
			t.Errorf("the node has missed a revocation that was made during its read, error %v", err)
		}
	})
}

func TestNodeReadsRevocationsThatItMissedDuringAnOutage(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first, cutOff := newRevocations(&f.cfg), newRevocations(&f.cfg)
	if err := cutOff.load(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustRevoke(t, first, "a")
	f.now, f.failures = f.now.Add(5*syncOverlap), 1
	for i, want := range []int{0, 1, 0} {
		_ = cutOff.sync(t.Context())
		if added := cutOff.takeFound(); len(added) != want {
			t.Errorf("read %d found %d new revocations, want %d", i, len(added), want)
		}
	}
}

func TestUserOfDeadProcessWasLastSeenAtItsLastHeartbeat(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	dead, other, start := newLastSeen(newRevocations(&f.cfg)), newLastSeen(newRevocations(&f.cfg)), f.now.UnixMilli()
	dead.record("stayed", sighting{start, true})
	dead.record("left", sighting{start, true})
	dead.record("left", sighting{start + 1, false})
	if offline, err := dead.save(t.Context()); err != nil || !slices.Equal(offline, []string{"left"}) {
		t.Fatalf("save returned %q, %v; want the user who left", offline, err)
	}
	f.now = f.now.Add(time.Hour)
	dead.saveHeartbeat(t.Context())
	users := []string{"stayed", "left", "unknown"}
	check := func(alive []string, want ...int64) {
		t.Helper()
		if got, err := other.read(t.Context(), users, alive); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q were last seen at %v, error %v; want %v", users, got, err, want)
		}
	}
	check(nil, f.now.UnixMilli(), start+1, 0)
	check([]string{dead.process}, start, start+1, 0)
	f.now = f.now.Add(25 * time.Hour)
	check(nil, 0, 0, 0)
}

func TestSightingsSurviveAnOutageOfTheStore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	ls, at := newLastSeen(newRevocations(&f.cfg)), f.now.UnixMilli()
	ls.record("a", sighting{at: at})
	f.failures = 1
	if _, err := ls.save(t.Context()); err == nil || ls.unsavedTime("a") != at || ls.failures.count.Load() != 1 {
		t.Fatalf("after a failed save: error %v, unsaved time %d, want %d", err, ls.unsavedTime("a"), at)
	}
	if _, err := ls.save(t.Context()); err != nil || ls.unsavedTime("a") != 0 {
		t.Fatalf("the second save: error %v, unsaved time %d", err, ls.unsavedTime("a"))
	}
	if got, err := ls.read(t.Context(), []string{"a"}, nil); err != nil || got[0] != at {
		t.Errorf("last seen at %v, error %v; want %d", got, err, at)
	}
}

func TestLongListsOfUsersAreSplitInOrder(t *testing.T) {
	t.Parallel()
	var users, got []string
	for i := range 2000 {
		users = append(users, fmt.Sprint(i, "ÿ\x00\n", strings.Repeat("x", 1000)))
	}
	for _, list := range splitUsers(users) {
		got = append(got, list...)
		if size := len(strings.Join(list, userSeparator)); size > maxListBytes {
			t.Errorf("a list has %d bytes", size)
		}
	}
	if !slices.Equal(got, users) {
		t.Error("the lists differ from the users")
	}
}
