package storetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// groupTests returns the tests for the contract of store.Groups.
func groupTests() map[string]func(*testing.T, Open) {
	return map[string]func(*testing.T, Open){
		"groups/create, set, destroy":   testGroupLifecycle,
		"groups/missing key or group":   testGroupMissing,
		"groups/limits":                 testGroupLimits,
		"groups/of similar names":       testGroupSimilarNames,
		"groups/of binary names":        testGroupBinaryNames,
		"groups/deleted with their key": testGroupDeletedWithKey,
		"groups/entries read and lag":   testGroupReadCountAndLag,
		"groups/lag in a long key":      testLagInLongKey,
		"groups/kept while in use":      testGroupUseKeepsRecord,
		"groups/pending is bounded":     testPendingIsBounded,
		"groups/consumers":              testConsumers,
		"groups/read":                   testReadGroup,
		"groups/read, limits":           testReadGroupLimits,
		"groups/read, overtaken":        testOvertakenReadGroup,
		"groups/read pending":           testReadPending,
		"groups/ack":                    testAck,
		"groups/pending":                testPendingRange,
		"groups/claim":                  testClaim,
		"groups/claim, options":         testClaimOptions,
		"groups/claim, bytes":           testClaimByteLimit,
		"groups/autoclaim":              testAutoClaim,
		"groups/racing readers":         testReadGroupConcurrently,
	}
}

func testGroupLifecycle(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.wantError("CreateGroup of an unknown key", f.s.CreateGroup(f.ctx, "k", "g", 0, false), message.ErrNoKey)
	f.wantExists("k", false)
	f.mustCreateGroup("k", "g", message.LastID, true)
	f.wantExists("k", true)
	f.wantGroups("k", message.Group{Name: "g", Read: -1})
	if got := f.info("k"); got.Last != 0 || got.Added != 0 || got.Length != 0 || got.First != 0 {
		t.Errorf("Info of a key that has a group only = %+v", got)
	}
	f.mustAppend(f.chain("k", 0, 3, time.Hour)...)
	f.wantError("CreateGroup again", f.s.CreateGroup(f.ctx, "k", "g", 0, true), message.ErrGroupExists)
	f.mustCreateGroup("k", "last", message.LastID, false)
	f.mustCreateGroup("k", "first", 0, true)
	f.mustCreateGroup("k", "", idOf(1)+1, false)
	f.wantGroups("k",
		message.Group{Name: "", Last: idOf(1) + 1, Read: -1, Lag: 2},
		message.Group{Name: "first", Read: -1, Lag: 4},
		message.Group{Name: "g", Read: -1, Lag: 4},
		message.Group{Name: "last", Last: idOf(3), Read: -1})

	f.wantError("SetGroup", f.s.SetGroup(f.ctx, "k", "g", idOf(0)), nil)
	f.wantError("SetGroup to the last", f.s.SetGroup(f.ctx, "k", "first", message.LastID), nil)
	f.wantError("SetGroup to a future ID", f.s.SetGroup(f.ctx, "k", "last", idOf(99)), nil)
	for i, want := range []bool{true, false} {
		if found, err := f.s.DestroyGroup(f.ctx, "k", ""); found != want || err != nil {
			t.Errorf("DestroyGroup %d = %v, %v, want %v", i, found, err, want)
		}
	}
	f.wantGroups("k",
		message.Group{Name: "first", Last: idOf(3), Read: -1},
		message.Group{Name: "g", Last: idOf(0), Read: -1, Lag: 3},
		message.Group{Name: "last", Last: idOf(99), Read: -1})
}

func testGroupMissing(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.mustAppend(f.entry("k", 0, -1, time.Hour))
	f.mustAppend(f.entry("deleted", 0, -1, time.Hour))
	if _, err := f.s.Delete(f.ctx, "deleted"); err != nil {
		t.Fatalf("Delete: %v", err)
	}
	read := func(key string) message.GroupRead { return message.GroupRead{Key: key, Group: "g", Consumer: "c"} }
	claimOf := func(key string) message.PendingClaim {
		return message.PendingClaim{Key: key, Group: "g", Consumer: "c", Count: -1}
	}
	for name, call := range map[string]func(key string) error{
		"SetGroup":       func(key string) error { return f.s.SetGroup(f.ctx, key, "g", 0) },
		"CreateConsumer": func(key string) error { _, err := f.s.CreateConsumer(f.ctx, key, "g", "c"); return err },
		"DeleteConsumer": func(key string) error { _, err := f.s.DeleteConsumer(f.ctx, key, "g", "c"); return err },
		"ReadGroup":      func(key string) error { _, err := f.s.ReadGroup(f.ctx, read(key)); return err },
		"ReadPending":    func(key string) error { _, err := f.s.ReadPending(f.ctx, key, "g", "c", 0, 0, 0); return err },
		"Pending":        func(key string) error { _, err := f.s.Pending(f.ctx, key, "g"); return err },
		"PendingRange": func(key string) error {
			_, err := f.s.PendingRange(f.ctx, key, "g", message.PendingFilter{})
			return err
		},
		"ClaimPending": func(key string) error { _, err := f.s.ClaimPending(f.ctx, claimOf(key), []int64{idOf(0)}); return err },
		"AutoClaim":    func(key string) error { _, _, _, err := f.s.AutoClaim(f.ctx, claimOf(key), 0, 1); return err },
		"Consumers":    func(key string) error { _, err := f.s.Consumers(f.ctx, key, "g"); return err },
	} {
		f.wantError(name+" of an unknown group", call("k"), message.ErrNoGroup)
		f.wantError(name+" of an unknown key", call("unknown"), message.ErrNoKey)
		f.wantError(name+" of a deleted key", call("deleted"), message.ErrNoKey)
	}
	_, err := f.s.GroupsOf(f.ctx, "unknown")
	f.wantError("GroupsOf an unknown key", err, message.ErrNoKey)
	_, err = f.s.DestroyGroup(f.ctx, "unknown", "g")
	f.wantError("DestroyGroup of an unknown key", err, message.ErrNoKey)
	f.wantError("CreateGroup of a deleted key", f.s.CreateGroup(f.ctx, "deleted", "g", 0, false), message.ErrNoKey)
	f.wantGroups("k")
	for _, key := range []string{"k", "unknown", "deleted"} {
		n, err := f.s.Ack(f.ctx, key, "g", idOf(0))
		f.wantCount("Ack of an unknown group of "+key, n, err, 0)
	}
}

func testGroupLimits(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.s.SetMaxGroupsPerKey(3)
	f.mustAppend(f.chain("k", 0, 3, time.Hour)...)
	for i := range 3 {
		f.mustCreateGroup("k", fmt.Sprint("g", i), 0, false)
	}
	f.wantError("CreateGroup of one too many", f.s.CreateGroup(f.ctx, "k", "g3", 0, true), message.ErrTooManyGroups)
	f.wantError("CreateGroup of an existing group", f.s.CreateGroup(f.ctx, "k", "g1", 0, true), message.ErrGroupExists)
	f.mustCreateGroup("other", "g3", 0, true)
	f.wantDelivered("g0", "c0", 1, 0)
	f.wantDelivered("g0", "c1", 1, 1)
	f.mustCreateConsumer("g0", "c2", true)
	_, err := f.s.ReadGroup(f.ctx, message.GroupRead{Key: "k", Group: "g0", Consumer: "c3"})
	f.wantError("ReadGroup of one consumer too many", err, message.ErrTooManyGroups)
	_, err = f.s.ReadPending(f.ctx, "k", "g0", "c3", 0, 0, 0)
	f.wantError("ReadPending of one consumer too many", err, message.ErrTooManyGroups)
	_, err = f.s.CreateConsumer(f.ctx, "k", "g0", "c3")
	f.wantError("CreateConsumer of one too many", err, message.ErrTooManyGroups)
	_, err = f.s.ClaimPending(f.ctx, message.PendingClaim{Key: "k", Group: "g0", Consumer: "c3", Count: -1}, []int64{idOf(0)})
	f.wantError("ClaimPending of one consumer too many", err, message.ErrTooManyGroups)
	_, _, _, err = f.s.AutoClaim(f.ctx, message.PendingClaim{Key: "k", Group: "g0", Consumer: "c3", Count: -1}, 0, 9)
	f.wantError("AutoClaim of one consumer too many", err, message.ErrTooManyGroups)
	f.wantPending("g0", pendingEntry(0, "c0", 1), pendingEntry(1, "c1", 1))
	f.mustCreateConsumer("g0", "c2", false)

	if _, err := f.s.DeleteConsumer(f.ctx, "k", "g0", "c2"); err != nil {
		t.Fatalf("DeleteConsumer: %v", err)
	}
	f.mustCreateConsumer("g0", "c3", true)
	if _, err := f.s.DestroyGroup(f.ctx, "k", "g2"); err != nil {
		t.Fatalf("DestroyGroup: %v", err)
	}
	f.mustCreateGroup("k", "g3", 0, false)
	f.s.SetMaxGroupsPerKey(0)
	f.mustCreateGroup("k", "g4", 0, false)
}

// testGroupSimilarNames checks that the store does not confuse keys, groups or consumers whose
// names are prefixes of each other or contain unusual bytes.
func testGroupSimilarNames(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	names := []string{"", "\x00", "\x00\x00", "a", "a\x00", "a\x00b", "aa", "b", "\xff", "\xff\xff"}
	keys := []string{"k", "kk", "k ", "j", "l"}
	for _, key := range keys {
		f.mustAppend(f.chain(key, 0, 2, time.Hour)...)
		for _, name := range names {
			f.mustCreateGroup(key, name, 0, false)
			for i, consumer := range names[:3] {
				got, err := f.s.ReadGroup(f.ctx, message.GroupRead{Key: key, Group: name, Consumer: consumer, Count: 1})
				if err != nil {
					t.Fatalf("ReadGroup: %v", err)
				}
				f.wantMessages("ReadGroup", got, i)
			}
		}
	}
	if _, err := f.s.DestroyGroup(f.ctx, "k", "a\x00"); err != nil {
		t.Fatalf("DestroyGroup: %v", err)
	}
	if n, err := f.s.DeleteConsumer(f.ctx, "k", "a", "\x00"); n != 1 || err != nil {
		t.Fatalf("DeleteConsumer = %d, %v, want 1", n, err)
	}
	if _, err := f.s.Delete(f.ctx, "kk"); err != nil {
		t.Fatalf("Delete: %v", err)
	}
	for _, key := range keys {
		if key == "kk" {
			continue
		}
		var want []message.Group
		for _, name := range names {
			g := message.Group{Name: name, Last: idOf(2), Read: 3, Consumers: 3, Pending: 3}
			switch {
			case key == "k" && name == "a\x00":
				continue
			case key == "k" && name == "a":
				g.Consumers, g.Pending = 2, 2
			}
			want = append(want, g)
		}
		f.wantGroups(key, want...)
		for _, g := range want {
			got, err := f.s.PendingRange(f.ctx, key, g.Name, message.PendingFilter{To: idOf(9), Count: 9})
			if err != nil || len(got) != g.Pending {
				t.Errorf("PendingRange of %q of %q = %v, %v, want %d", g.Name, key, got, err, g.Pending)
			}
		}
	}
}

func testGroupDeletedWithKey(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.mustAppend(f.chain("k", 0, 3, time.Hour)...)
	f.mustCreateGroup("k", "g", 0, false)
	f.mustCreateGroup("only", "g", 0, true)
	f.wantDelivered("g", "c", 2, 0, 1)
	for _, key := range []string{"k", "only"} {
		if _, err := f.s.Delete(f.ctx, key); err != nil {
			t.Fatalf("Delete: %v", err)
		}
		f.wantExists(key, false)
		_, err := f.s.GroupsOf(f.ctx, key)
		f.wantError("GroupsOf a deleted key", err, message.ErrNoKey)
	}
	f.mustAppend(f.entry("k", 4, 3, time.Hour))
	f.wantGroups("k")
	f.mustCreateGroup("k", "g", 0, false)
	f.wantGroups("k", message.Group{Name: "g", Read: -1, Lag: 1})
	f.wantPending("g")
	f.wantConsumers("g")
	f.wantDelivered("g", "c", 0, 4)
	f.mustCreateGroup("only", "g", 0, true)
	f.wantGroups("only", message.Group{Name: "g", Read: -1})
}

// testLagInLongKey checks the lags in a key whose messages a store counts from either end, with
// deletions before and after each position.
func testLagInLongKey(t *testing.T, open Open) {
	const last = store.MaxCounted + 99
	f := newFixture(t, open, 0)
	f.mustAppend(f.chain("k", 0, last, time.Hour)...)
	for name, position := range map[string]int64{"a new": 0, "b moved": idOf(6), "c slow": 0, "d fast": idOf(last - 5), "e done": message.LastID} {
		f.mustCreateGroup("k", name, position, false)
	}
	f.wantDelivered("c slow", "c", 10, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)
	wantLags := func(want ...int64) {
		t.Helper()
		var got []int64
		for _, g := range f.groups("k") {
			got = append(got, g.Lag)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the lags are %v, want %v", got, want)
		}
	}
	wantLags(last+1, last-6, last-9, 5, 0)

	n, err := f.s.Delete(f.ctx, "k", idOf(0), idOf(7), idOf(9), idOf(500), idOf(last))
	f.wantCount("Delete", n, err, 5)
	wantLags(last-4, last-10, last-11, 4, 0)

	n, err = f.s.Trim(f.ctx, "k", -1, idOf(20))
	f.wantCount("Trim", n, err, 17)
	wantLags(last-21, last-21, last-21, 4, 0)
}

// testGroupReadCountAndLag checks that a group's lag is exact. It also checks that the number of
// entries that the group has read becomes known once a delivery starts at the key's first message
// or reaches its last message.
func testGroupReadCountAndLag(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.mustAppend(f.chain("k", 0, 5, time.Hour)...)
	f.mustCreateGroup("k", "first", 0, false)
	f.mustCreateGroup("k", "middle", idOf(1), false)
	f.mustCreateGroup("k", "last", message.LastID, false)
	want := func(first, middle, last message.Group) {
		t.Helper()
		first.Name, middle.Name, last.Name = "first", "middle", "last"
		got := f.groups("k")
		for i := range got {
			got[i].Pending, got[i].Consumers = 0, 0
		}
		if all := []message.Group{first, last, middle}; !slices.Equal(got, all) {
			t.Fatalf("GroupsOf = %+v, want %+v", got, all)
		}
	}
	want(message.Group{Read: -1, Lag: 6}, message.Group{Last: idOf(1), Read: -1, Lag: 4}, message.Group{Last: idOf(5), Read: -1})
	f.wantDelivered("first", "c", 2, 0, 1)
	f.wantDelivered("middle", "c", 1, 2)
	want(message.Group{Last: idOf(1), Read: 2, Lag: 4}, message.Group{Last: idOf(2), Read: -1, Lag: 3}, message.Group{Last: idOf(5), Read: -1})
	f.wantDelivered("first", "c", 1, 2)
	f.wantDelivered("middle", "c", 0, 3, 4, 5)
	want(message.Group{Last: idOf(2), Read: 3, Lag: 3}, message.Group{Last: idOf(5), Read: 6}, message.Group{Last: idOf(5), Read: -1})
	f.mustAppend(f.entry("k", 6, 5, time.Minute), f.entry("k", 7, 6, time.Hour))
	f.wantDelivered("last", "c", 0, 6, 7)
	want(message.Group{Last: idOf(2), Read: 3, Lag: 5}, message.Group{Last: idOf(5), Read: 6, Lag: 2}, message.Group{Last: idOf(7), Read: 8})
	n, err := f.s.Delete(f.ctx, "k", idOf(4), idOf(0))
	f.wantCount("Delete", n, err, 2)
	f.clock.advance(time.Minute)
	want(message.Group{Last: idOf(2), Read: 3, Lag: 3}, message.Group{Last: idOf(5), Read: 6, Lag: 1}, message.Group{Last: idOf(7), Read: 8})
	f.wantDelivered("first", "c", 0, 3, 5, 7)
	want(message.Group{Last: idOf(7), Read: 8}, message.Group{Last: idOf(5), Read: 6, Lag: 1}, message.Group{Last: idOf(7), Read: 8})
	f.wantError("SetGroup", f.s.SetGroup(f.ctx, "k", "first", 0), nil)
	want(message.Group{Read: -1, Lag: 5}, message.Group{Last: idOf(5), Read: 6, Lag: 1}, message.Group{Last: idOf(7), Read: 8})
}

// testGroupUseKeepsRecord checks that a key outlives its last message by more than 30 days while
// its groups are in use.
func testGroupUseKeepsRecord(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.mustAppend(f.entry("k", 0, -1, time.Minute))
	f.mustCreateGroup("k", "g", 0, false)
	for i := range 3 {
		f.clock.advance(29 * 24 * time.Hour)
		f.sweep()
		f.wantDelivered("g", "c", 0)
		if got := f.info("k").Last; got != idOf(0) {
			t.Fatalf("Last after %d days in which a group was used = %d, want %d", 29*(i+1), got, idOf(0))
		}
	}
	f.clock.advance(31 * 24 * time.Hour)
	f.sweep()
	f.wantExists("k", false)
	f.wantError("CreateGroup of a key whose record was removed", f.s.CreateGroup(f.ctx, "k", "h", 0, false), message.ErrNoKey)
	f.mustCreateGroup("k", "h", 0, true)
	f.wantGroups("k", message.Group{Name: "h", Read: -1})
}

// sweep makes the store remove expired data.
func (f *fixture) sweep() {
	f.t.Helper()
	if s, ok := f.s.(interface{ Sweep(context.Context) error }); ok {
		f.wantError("Sweep", s.Sweep(f.ctx), nil)
	}
	f.mustAppend(f.entry(f.clock.Now().String(), 0, -1, time.Minute))
}

// testPendingIsBounded checks that a group with more than MaxStoredPerKey pending entries drops the
// entries whose messages no longer exist, oldest first.
func testPendingIsBounded(t *testing.T, open Open) {
	f := newFixture(t, open, 5)
	f.mustAppend(f.chain("k", 0, 4, time.Hour)...)
	f.mustCreateGroup("k", "g", 0, false)
	f.wantDelivered("g", "c", 0, 0, 1, 2, 3, 4)
	f.mustAppend(f.chain("k", 5, 6, time.Hour)...)
	n, err := f.s.Delete(f.ctx, "k", idOf(3))
	f.wantCount("Delete", n, err, 1)
	f.wantPending("g", pendingEntry(0, "c", 1), pendingEntry(1, "c", 1), pendingEntry(2, "c", 1), pendingEntry(3, "c", 1), pendingEntry(4, "c", 1))
	f.wantDelivered("g", "c", 1, 5)
	f.wantPending("g", pendingEntry(1, "c", 1), pendingEntry(2, "c", 1), pendingEntry(3, "c", 1), pendingEntry(4, "c", 1), pendingEntry(5, "c", 1))
	f.mustAppend(f.entry("k", 7, 6, time.Hour)) // The key now has the messages 2 and 4 to 7.
	f.wantDelivered("g", "d", 0, 6, 7)
	f.wantPending("g", pendingEntry(2, "c", 1), pendingEntry(4, "c", 1), pendingEntry(5, "c", 1), pendingEntry(6, "d", 1), pendingEntry(7, "d", 1))
}

func (f *fixture) wantError(label string, err, want error) {
	f.t.Helper()
	if !errors.Is(err, want) {
		f.t.Fatalf("%s = %v, want %v", label, err, want)
	}
}

func (f *fixture) mustCreateGroup(key, group string, last int64, create bool) {
	f.t.Helper()
	f.wantError(fmt.Sprintf("CreateGroup(%q, %q, %d, %v)", key, group, last, create), f.s.CreateGroup(f.ctx, key, group, last, create), nil)
}

func (f *fixture) groups(key string) []message.Group {
	f.t.Helper()
	got, err := f.s.GroupsOf(f.ctx, key)
	f.wantError("GroupsOf "+key, err, nil)
	return got
}

func (f *fixture) wantGroups(key string, want ...message.Group) {
	f.t.Helper()
	if got := f.groups(key); !slices.Equal(got, want) {
		f.t.Fatalf("GroupsOf %s = %+v, want %+v", key, got, want)
	}
}

func (f *fixture) mustCreateConsumer(group, consumer string, isNew bool) {
	f.t.Helper()
	if created, err := f.s.CreateConsumer(f.ctx, "k", group, consumer); created != isNew || err != nil {
		f.t.Fatalf("CreateConsumer(%q, %q) = %v, %v, want %v", group, consumer, created, err, isNew)
	}
}

// wantConsumers checks the consumers of a group of the key "k".
func (f *fixture) wantConsumers(group string, want ...message.Consumer) {
	f.t.Helper()
	got, err := f.s.Consumers(f.ctx, "k", group)
	f.wantError("Consumers", err, nil)
	if !slices.EqualFunc(got, want, func(a, b message.Consumer) bool {
		return a.Name == b.Name && a.Pending == b.Pending && a.Seen.Equal(b.Seen)
	}) {
		f.t.Fatalf("Consumers of %s = %v, want %v", group, got, want)
	}
}

// wantDelivered reads new messages for a consumer of a group of the key "k", and checks their
// numbers. The parameter "count" limits the messages; 0 means no limit.
func (f *fixture) wantDelivered(group, consumer string, count int, want ...int) {
	f.t.Helper()
	got, err := f.s.ReadGroup(f.ctx, message.GroupRead{Key: "k", Group: group, Consumer: consumer, Count: count})
	f.wantError("ReadGroup of "+group, err, nil)
	f.wantMessages("ReadGroup of "+group, got, want...)
}

// pendingEntry returns a pending entry without a delivery time.
func pendingEntry(n int, consumer string, count int64) message.Pending {
	return message.Pending{ID: idOf(n), Consumer: consumer, Count: count}
}

// wantPending checks all pending entries of a group of the key "k", ignoring their delivery times.
func (f *fixture) wantPending(group string, want ...message.Pending) {
	f.t.Helper()
	got, err := f.s.PendingRange(f.ctx, "k", group, message.PendingFilter{To: idOf(1 << 20), Count: 1 << 20})
	f.wantError("PendingRange of "+group, err, nil)
	for i := range got {
		got[i].Delivered = time.Time{}
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("PendingRange of %s = %+v, want %+v", group, got, want)
	}
	sum, err := f.s.Pending(f.ctx, "k", group)
	if err != nil || sum.Count != len(want) {
		f.t.Fatalf("Pending of %s = %+v, %v, want %d", group, sum, err, len(want))
	}
}

// testGroupBinaryNames checks that groups are independent even if their names are not valid UTF-8.
func testGroupBinaryNames(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.mustAppend(f.entry("k", 0, -1, time.Hour))
	names := []string{"\x80", "\x81", "\xff"}
	for _, name := range names {
		f.mustCreateGroup("k", name, 0, false)
		f.wantDelivered(name, "c", 1, 0)
	}
	_, err := f.s.DestroyGroup(f.ctx, "k", names[0])
	f.wantError("DestroyGroup", err, nil)
	for _, name := range names[1:] {
		f.wantPending(name, pendingEntry(0, "c", 1))
	}
}
