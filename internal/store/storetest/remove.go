package storetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"gopush/internal/store"
)

func testDeleteMessages(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.mustAppend(f.chain("k", 0, 5, time.Hour)...)
	n, err := f.s.Delete(f.ctx, "k", idOf(0), idOf(2), idOf(2)+1, idOf(99), idOf(5), idOf(5))
	f.wantCount("Delete of 3 stored and 2 unknown messages", n, err, 3)
	f.wantMessages("after Delete Range", f.readAll("k"), 1, 3, 4)
	want := store.Info{First: idOf(1), Last: idOf(5), Length: 3, Added: 6, Since: f.info("k").Since, Exists: true}
	if got := f.info("k"); got != want {
		t.Errorf("after Delete Info = %+v, want %+v", got, want)
	}
	f.mustAppend(f.entry("k", 6, 5, time.Hour))
	if got := f.readAll("k")[3].Prev; got != idOf(5) {
		t.Errorf("Prev after the deletion of the last = %d, want it not to change: %d", got, idOf(5))
	}
}

func testDeleteWholeKey(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	n, err := f.s.Delete(f.ctx, "unknown")
	f.wantCount("Delete of an unknown key", n, err, 0)
	f.mustAppend(f.entry("k", 0, -1, time.Minute))
	f.mustAppend(f.chain("k", 1, 5, time.Hour)...)
	f.clock.advance(time.Minute)
	n, err = f.s.Delete(f.ctx, "k")
	f.wantCount("Delete of 5 unexpired messages and an expired one", n, err, 5)
	f.wantMessages("after Delete Range", f.readAll("k"))
	want := store.Info{Last: idOf(5), Added: 6, Since: f.info("k").Since}
	if got := f.info("k"); got != want {
		t.Errorf("after Delete Info = %+v, want %+v", got, want)
	}
	n, err = f.s.Delete(f.ctx, "k")
	f.wantCount("Delete again", n, err, 0)
	f.mustAppend(f.entry("k", 6, 5, time.Hour))
	f.wantMessages("after an append Range", f.readAll("k"), 6)
}

func testTrim(t *testing.T, open Open) {
	for _, c := range []struct {
		name  string
		keep  int
		minID int64
		want  []int
	}{
		{"keep some", 2, 0, []int{4, 5}},
		{"keep none", 0, 0, nil},
		{"keep more than there are", 9, 0, []int{1, 2, 3, 4, 5}},
		{"no condition", -1, 0, []int{1, 2, 3, 4, 5}},
		{"by ID", -1, idOf(3), []int{3, 4, 5}},
		{"by ID, all", -1, idOf(9), nil},
		{"both, ID decides", 4, idOf(4), []int{4, 5}},
		{"both, number decides", 1, idOf(2), []int{5}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, open, 0)
			f.mustAppend(f.entry("k", 0, -1, time.Hour), f.entry("k", 1, 0, time.Hour), f.entry("k", 2, 1, time.Minute),
				f.entry("k", 3, 2, time.Hour), f.entry("k", 4, 3, time.Hour), f.entry("k", 5, 4, time.Hour))
			n, err := f.s.Delete(f.ctx, "k", idOf(0))
			f.wantCount("Delete", n, err, 1)
			n, err = f.s.Trim(f.ctx, "k", c.keep, c.minID)
			f.wantCount("Trim", n, err, 5-len(c.want))
			f.wantMessages("after Trim Range", f.readAll("k"), c.want...)
			if got := f.info("k"); got.Length != len(c.want) || got.Last != idOf(5) || got.Added != 6 {
				t.Errorf("after Trim Info = %+v, want %d messages of 6 ever, last %d", got, len(c.want), idOf(5))
			}
			n, err = f.s.Trim(f.ctx, "k", c.keep, c.minID)
			f.wantCount("Trim again", n, err, 0)
		})
	}
	f := newFixture(t, open, 0)
	n, err := f.s.Trim(f.ctx, "unknown", 1, 0)
	f.wantCount("Trim of an unknown key", n, err, 0)
	f.mustAppend(f.entry("k", 0, -1, time.Hour), f.entry("k", 1, 0, time.Minute), f.entry("k", 2, 1, time.Hour))
	f.clock.advance(time.Minute)
	n, err = f.s.Trim(f.ctx, "k", 2, 0)
	f.wantCount("Trim to the number of unexpired messages", n, err, 0)
	f.wantMessages("after Trim Range", f.readAll("k"), 0, 2)
}

func testCapKeepsNewest(t *testing.T, open Open) {
	f := newFixture(t, open, 3)
	for n, e := range f.chain("k", 0, 200, time.Hour) {
		f.mustAppend(e)
		if n < 2 {
			continue
		}
		f.wantMessages("with a cap of 3 Range", f.readAll("k"), n-2, n-1, n)
		if got := f.info("k"); got.First != idOf(n-2) || got.Length != 3 {
			t.Fatalf("after %d appends with a cap of 3 Info = %+v, want 3 from %d", n+1, got, idOf(n-2))
		}
	}
	f.mustAppend(f.entry("other", 0, -1, time.Hour))
	f.wantMessages("the cap is per key: Range", f.readAll("k"), 198, 199, 200)
}

func testCapDropsExpiredFirst(t *testing.T, open Open) {
	f := newFixture(t, open, 3)
	f.mustAppend(f.entry("k", 0, -1, time.Hour), f.entry("k", 1, 0, time.Minute), f.entry("k", 2, 1, time.Minute))
	f.clock.advance(time.Minute)
	f.mustAppend(f.entry("k", 3, 2, time.Hour))
	f.wantMessages("with a cap of 3 and two expired Range", f.readAll("k"), 0, 3)
	f.mustAppend(f.entry("k", 4, 3, time.Hour))
	f.wantMessages("with a cap of 3 Range", f.readAll("k"), 0, 3, 4)
	f.mustAppend(f.entry("k", 5, 4, time.Hour))
	f.wantMessages("with a cap of 3 Range", f.readAll("k"), 3, 4, 5)
}

func testCapWithinOneCall(t *testing.T, open Open) {
	f := newFixture(t, open, 3)
	f.mustAppend(f.chain("k", 0, 1, time.Hour)...)
	f.mustAppend(f.chain("k", 2, 9, time.Hour)...)
	f.wantMessages("after 8 in one append with a cap of 3 Range", f.readAll("k"), 7, 8, 9)
	f.mustAppend(f.entry("k", 10, 9, time.Hour))
	f.wantMessages("after one more Range", f.readAll("k"), 8, 9, 10)
	if got := f.info("k"); got.Length != 3 || got.Added != 11 || got.First != idOf(8) {
		t.Errorf("Info = %+v, want 3 of 11 from %d", got, idOf(8))
	}
}

// testCapMixedExpiry checks that an expired message never displaces an unexpired one, in whatever
// order the messages expire.
func testCapMixedExpiry(t *testing.T, open Open) {
	f := newFixture(t, open, 10)
	for n := range 300 {
		f.clock.advance(time.Second)
		ttl := time.Duration(n*7919%13+1) * time.Second
		if n%5 == 0 {
			ttl = time.Hour
		}
		f.mustAppend(f.entry("k", n, n-1, ttl))
		var want []int
		for i := n; i >= 0 && len(want) < 10; i-- {
			lived := time.Duration(n-i) * time.Second
			if i%5 == 0 || lived < time.Duration(i*7919%13+1)*time.Second {
				want = append([]int{i}, want...)
			}
		}
		f.wantMessages(fmt.Sprintf("after append %d with a cap of 10 Range", n), f.readAll("k"), want...)
	}
}

func testCapChanged(t *testing.T, open Open) {
	f := newFixture(t, open, 10)
	f.mustAppend(f.chain("k", 0, 19, time.Hour)...)
	f.s.SetMaxStoredPerKey(3)
	f.mustAppend(f.entry("k", 20, 19, time.Hour))
	f.wantMessages("after a cap of 10 became 3 Range", f.readAll("k"), 18, 19, 20)
	f.s.SetMaxStoredPerKey(5)
	f.mustAppend(f.chain("k", 21, 23, time.Hour)...)
	f.wantMessages("after a cap of 3 became 5 Range", f.readAll("k"), 19, 20, 21, 22, 23)
	f.s.SetMaxStoredPerKey(0)
	f.mustAppend(f.chain("k", 24, 25, time.Hour)...)
	f.wantMessages("after a cap of 5 was lifted Range", f.readAll("k"), 19, 20, 21, 22, 23, 24, 25)
}

func testKeysPages(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	if got := f.keys(10); len(got) != 0 {
		t.Errorf("Keys of an empty store = %q", got)
	}
	var want []string
	for i := range 25 {
		key := fmt.Sprintf("k%02d", i)
		if i != 7 {
			want = append(want, key)
		}
		f.mustAppend(f.chain(key, 0, i%3, time.Hour)...)
	}
	if _, err := f.s.Delete(f.ctx, "k07"); err != nil {
		t.Fatalf("Delete: %v", err)
	}
	for _, limit := range []int{1, 5, 10, 25, 100} {
		if got := f.keys(limit); !slices.Equal(got, want) {
			t.Errorf("Keys in pages of %d = %q, want %q", limit, got, want)
		}
	}
}

// testKeysPrefix checks that Keys lists exactly the keys that begin with a prefix, whatever
// characters the prefix contains.
func testKeysPrefix(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	keys := []string{" ", "-", "-}a", "a", "a*b", "ab", "ab1", "ab2", "abc", "ac", "b", "}", "}a", "}a.", "\u00e4", "\u00e4b", "\U0010ffff"}
	for _, key := range keys {
		f.mustAppend(f.chain(key, 0, 1, time.Hour)...)
	}
	for _, prefix := range append(keys, "", "x", "a[", "ab\x00", "\xc3", "\xff") {
		want := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.HasPrefix(key, prefix) })
		for _, limit := range []int{1, 3, 100} {
			if got := f.keysWithPrefix(prefix, limit); !slices.Equal(got, want) {
				t.Errorf("Keys with prefix %q in pages of %d = %q, want %q", prefix, limit, got, want)
			}
		}
	}
}

// testDeleteKeys checks that DeleteKeys deletes as Delete does, and counts the keys that
// existed.
func testDeleteKeys(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	var names []string
	for i := range 300 {
		names = append(names, fmt.Sprint("k", i))
		f.mustAppend(f.chain(names[i], 0, 2, time.Hour)...)
	}
	f.mustAppend(f.chain("stays", 0, 1, time.Hour)...)
	for _, want := range []int{300, 0} {
		if n, err := f.s.DeleteKeys(f.ctx, append([]string{"unknown"}, names...)); n != want || err != nil {
			t.Errorf("DeleteKeys = %d, %v, want %d", n, err, want)
		}
	}
	if got := f.keys(10); !slices.Equal(got, []string{"stays"}) {
		t.Errorf("left are %q, want only the key that was not named", got)
	}
	if info, err := f.s.Info(f.ctx, "k7"); err != nil || info.Exists || info.Length != 0 || info.Last == 0 {
		t.Errorf("Info of a deleted key = %+v, %v, want only its last ID", info, err)
	}
}
