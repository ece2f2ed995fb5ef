package users

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/gateway"
	"gopush/internal/store"
)

// storeRevocation stores the revocation of another node, which was made some time ago.
func (f *fixture) storeRevocation(t *testing.T, user string, age time.Duration) {
	t.Helper()
	if err := f.PutItems(t.Context(), []store.Item{revocation{user, termsAt(f.now.Add(-age))}.item()}); err != nil {
		t.Fatal(err)
	}
}

func termsAt(made time.Time) terms {
	return terms{Made: made.UnixMilli(), Cutoff: made.Unix() + 1, Expires: made.Add(day).Unix(), Until: made.Add(360 * day).Unix()}
}

func (f *fixture) open(t *testing.T) *Service {
	t.Helper()
	s, err := Open(t.Context(), f.cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// poll reads the newest revocations for the given time, as a running node does.
func (f *fixture) poll(t *testing.T, rs *revocations, d time.Duration) {
	t.Helper()
	for range d / syncInterval {
		f.now = f.now.Add(syncInterval)
		if err := rs.sync(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOldSignOutsSilenceUsersButDoNotCountTowardsTheLimit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, user := range []string{"a", "b", "c"} {
		f.storeRevocation(t, user, 100*day)
	}
	s := f.open(t)
	rs := s.revocations
	rs.limit = 2
	for _, user := range []string{"new", "a", "a"} {
		mustRevoke(t, rs, user)
	}
	if _, err := rs.create(t.Context(), revocation{User: "b"}); !errors.Is(err, ErrTooManyRevocations) {
		t.Errorf("a revocation beyond the limit returned %v", err)
	}
	if !s.Accept("b", 0) {
		t.Error("an old sign-out refuses a token")
	}
	if banned, err := s.Banned(t.Context(), []string{"a", "b", "c", "d"}); fmt.Sprint(banned) != "[a c]" || err != nil {
		t.Errorf("Banned = %q, %v; want a and c", banned, err)
	}
	f.now = f.now.Add(2 * day)
	if err := rs.syncAll(t.Context()); err != nil || rs.count() != 0 {
		t.Errorf("%d revocations still count, error %v", rs.count(), err)
	}
}

// listCounter counts the items that a store has listed.
type listCounter struct {
	store.Items
	listed int
}

func (c *listCounter) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	items, err := c.Items.ListItems(ctx, set, from, to, limit)
	c.listed += len(items)
	return items, err
}

func TestRevocationIsReadOnlyAFewTimes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	counter := &listCounter{Items: f.Items}
	f.Items = counter
	rs := f.open(t).revocations
	f.storeRevocation(t, "a", 0)
	for range 12 {
		f.poll(t, rs, fullSyncInterval)
		if err := rs.syncAll(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if counter.listed > 16 || !rs.covers("a", 0) {
		t.Errorf("in two hours, the revocation was read %d times; want 1 to 16", counter.listed)
	}
}

func TestLateRevocationsAreFound(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	s := f.open(t)
	rs := s.revocations
	for _, step := range []struct {
		name string
		age  time.Duration
		find func() error
	}{
		{"on an idle node", 30 * time.Second, func() error { return nil }},
		{"after a reminder", 30 * time.Second, func() error { return newRevocations(&f.cfg).remindNodes(t.Context()) }},
		{"with a new lease", 30 * time.Second, func() error { return s.AwaitRevocations(t.Context()) }},
		{"after the pause", 59 * time.Second, func() error { f.poll(t, rs, longReadPause); return nil }},
		{"after a restore", day / 2, func() error { return rs.syncAll(t.Context()) }},
	} {
		f.storeRevocation(t, step.name, step.age)
		err := step.find()
		f.poll(t, rs, syncInterval)
		if err != nil || !rs.covers(step.name, 0) {
			t.Errorf("the revocation was not found %s, error %v", step.name, err)
		}
	}
}

func TestReminderBetweenTwoPagesIsNotMissed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	rs := f.open(t).revocations
	for i := range itemsPerCall {
		f.storeRevocation(t, fmt.Sprint(i), 0)
	}
	f.afterList = func() {
		f.storeRevocation(t, "late", 10*time.Second)
		if err := rs.remindNodes(t.Context()); err != nil {
			t.Error(err)
		}
	}
	f.poll(t, rs, time.Second)
	if !rs.covers("late", 0) {
		t.Error("the revocation was not found within a second")
	}
}

// lastingPositions has read markers that never expire.
type lastingPositions struct{}

func (lastingPositions) LongestKeep() time.Duration { return 360 * day }

func (lastingPositions) KeptUntil(context.Context, string) (time.Time, error) {
	return time.Unix(neverSecond, 0), nil
}

type emptyGateway struct{ Gateway }

func (emptyGateway) VisitUser(context.Context, string, func(gateway.Session)) error { return nil }

func (emptyGateway) VisitUserOrMember(context.Context, string, func(gateway.Session)) error {
	return nil
}

func TestRevocationOfAnErasedUserEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		s := f.open(t)
		s.SetGateway(emptyGateway{})
		s.SetPositions(lastingPositions{})
		check := func(_ Closed, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			f.now = f.now.Add(time.Minute)
		}
		check(s.Revoke(t.Context(), "banned"))
		check(s.Revoke(t.Context(), "both"))
		check(s.RevokeForErasure(t.Context(), "both"))
		check(s.RevokeForErasure(t.Context(), "erased"))
		for _, want := range []string{"[banned both erased]", "[banned]"} {
			f.now = f.now.Add(359 * day)
			for name, node := range map[string]*Service{"running": s, "new": f.open(t)} {
				got, err := node.Banned(t.Context(), []string{"banned", "both", "erased"})
				if fmt.Sprint(got) != want || err != nil {
					t.Errorf("on a %s node, Banned = %v, %v; want %s", name, got, err, want)
				}
			}
		}
		if items, err := f.ListItems(t.Context(), revokedSet, "", "", 0); len(items) != 1 || err != nil {
			t.Errorf("the store has %d revocations, error %v; want only the ban", len(items), err)
		}
	})
}

func TestTableKeepsAllTermsExactly(t *testing.T) {
	t.Parallel()
	changes := []func(*terms){
		func(*terms) {},
		func(t *terms) { t.IsErasure, t.hasReturned = true, true },
		func(t *terms) { t.Ahead = []int64{t.Cutoff + 5} },
		func(t *terms) { t.EarlierErasure = 7 },
		func(t *terms) { t.Made, t.Until = 0, 0 },
		func(t *terms) { t.Cutoff += 40_000 },
		func(t *terms) { t.Until = store.NeverMilli / 1000 },
	}
	tb, want := newTable(), map[string]terms{}
	for i := range 30_000 {
		user, value := fmt.Sprint(i%20_000), termsAt(time.Unix(1_800_000_000+int64(i), 5e6))
		changes[i%len(changes)](&value)
		tb.set(user, value)
		want[user] = value
	}
	if tb.length != len(want) {
		t.Errorf("the table has %d users, want %d", tb.length, len(want))
	}
	hasEnded := func(t terms) bool { return t.Expires%3 == 0 }
	tb.deleteFunc(hasEnded)
	for user, value := range want {
		if got, ok := tb.get(user); ok == hasEnded(value) || ok && !reflect.DeepEqual(got, value) {
			t.Fatalf("get(%q) = %+v, %t; the terms were %+v", user, got, ok, value)
		}
	}
}

// This test measures the heap, so it does not run in parallel with others.
func TestSignOutsTakeLittleMemory(t *testing.T) {
	const count = 50_000
	f := newFixture(t)
	rs := newRevocations(&f.cfg)
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heap()
	for i := range count {
		r := revocation{fmt.Sprintf("%036d", i), termsAt(f.now)}
		if i%2 == 0 {
			r.Until = neverSecond
		}
		rs.add(r)
	}
	rs.recent = nil // maxRecent limits this list.
	if each := (heap() - before) / int64(rs.count()); each > 48 {
		t.Errorf("a sign-out takes %d bytes, want at most 48", each)
	}
}
