package storetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

func sparingTests() map[string]func(*testing.T, Open) {
	return map[string]func(*testing.T, Open){
		"sparing/until acknowledged":   testSparingUntilAcknowledged,
		"sparing/abandoned group":      testSparingOfAbandonedGroup,
		"sparing/long backlog":         testSparingOfLongBacklog,
		"sparing/end of the report":    testSparingReportEndsWithTheBacklog,
		"sparing/chosen limits win":    testSparingYieldsToChosenLimits,
		"sparing/other keys":           testSparingIgnoresOtherKeys,
		"sparing/removed pending":      testSparingIgnoresRemovedMessages,
		"sparing/many groups of users": testSparingAmongManyGroups,
		"sparing/versions":             testSparingOfVersions,
	}
}

// newSparingFixture returns a store that keeps 3 messages of a key, and spares up to the given
// number. The key "k" has the given groups.
func newSparingFixture(t *testing.T, open Open, limit int, groups ...string) *fixture {
	f := newFixture(t, open, 3)
	f.s.Sparing().SetLimit(limit)
	for _, group := range groups {
		f.mustCreateGroup("k", group, 0, true)
	}
	return f
}

// wantSpan checks that the key "k" has exactly the messages with the numbers from first to last.
func (f *fixture) wantSpan(when string, first, last int) {
	f.t.Helper()
	var want []int
	for n := first; n <= last; n++ {
		want = append(want, n)
	}
	f.wantMessages(when+", Range", f.readAll("k"), want...)
}

// work delivers the next count messages of the key "k" to a group, and acknowledges all except the
// one with the number "skipped".
func (f *fixture) work(group string, count, skipped int) {
	f.t.Helper()
	messages, err := f.s.ReadGroup(f.ctx, message.GroupRead{Key: "k", Group: group, Consumer: "c", Count: count})
	var ids []int64
	for _, m := range messages {
		if m.ID != idOf(skipped) {
			ids = append(ids, m.ID)
		}
	}
	if err == nil {
		_, err = f.s.Ack(f.ctx, "k", group, ids...)
	}
	if err != nil {
		f.t.Fatalf("the work of %s: %v", group, err)
	}
}

func testSparingUntilAcknowledged(t *testing.T, open Open) {
	f := newSparingFixture(t, open, 100, "fast", "slow")
	f.mustAppend(f.chain("k", 0, 9, time.Hour)...)
	f.work("fast", 10, -1)
	f.mustAppend(f.entry("k", 10, 9, time.Hour))
	f.wantSpan("while one group has read nothing", 0, 10)

	f.work("slow", 6, 4)
	f.mustAppend(f.entry("k", 11, 10, time.Hour))
	f.wantSpan("while a message is pending", 4, 11)

	if _, err := f.s.Ack(t.Context(), "k", "slow", idOf(4)); err != nil {
		t.Fatal(err)
	}
	f.mustAppend(f.chain("k", 12, 13, time.Hour)...)
	f.wantSpan("after its acknowledgement", 6, 13)

	f.work("fast", 100, -1)
	f.work("slow", 100, -1)
	f.mustAppend(f.entry("k", 14, 13, time.Hour))
	f.wantSpan("after both groups have caught up", 12, 14)
}

func testSparingOfAbandonedGroup(t *testing.T, open Open) {
	f := newSparingFixture(t, open, 20, "g")
	wantReport := func(when, want string) {
		t.Helper()
		if got := fmt.Sprint(f.s.Sparing().Err()); !strings.Contains(got, want) {
			t.Errorf("%s, Err() = %s, want %s", when, got, want)
		}
	}
	f.mustAppend(f.chain("k", 0, 4, time.Hour)...)
	wantReport("at a quarter of the limit", "<nil>")
	f.mustAppend(f.entry("k", 5, 4, time.Hour))
	f.mustAppend(f.chain("other", 0, 9, time.Hour)...)
	wantReport("above it", `"k" had 6 messages`)

	f.mustAppend(f.chain("k", 6, 28, time.Hour)...)
	f.mustAppend(f.entry("k", 29, 28, time.Hour))
	f.wantSpan("above the higher limit", 10, 29)
	wantReport("above the higher limit", `"k" had 20 messages`)

	if _, err := f.s.DestroyGroup(t.Context(), "k", "g"); err != nil {
		t.Fatal(err)
	}
	f.mustAppend(f.entry("k", 30, 29, time.Hour))
	f.wantSpan("without the group", 28, 30)
	wantReport("without the group", "<nil>")
}

func testSparingReportEndsWithTheBacklog(t *testing.T, open Open) {
	for _, test := range []struct {
		name       string
		change     func(*testing.T, *fixture)
		isReported bool
	}{
		{"no worker", func(*testing.T, *fixture) {}, true},
		{"slow worker", func(_ *testing.T, f *fixture) { f.work("g", 2, -1) }, true},
		{"one stuck job", func(_ *testing.T, f *fixture) { f.work("g", 10, 0) }, true},
		{"nearly done", func(_ *testing.T, f *fixture) { f.work("g", 8, 7) }, false},
		{"done", func(_ *testing.T, f *fixture) { f.work("g", 10, -1) }, false},
		{"expired", func(_ *testing.T, f *fixture) { f.clock.advance(2 * time.Hour) }, false},
		{"group destroyed", func(t *testing.T, f *fixture) {
			if _, err := f.s.DestroyGroup(f.ctx, "k", "g"); err != nil {
				t.Fatal(err)
			}
		}, false},
		{"key deleted", func(t *testing.T, f *fixture) {
			if _, err := f.s.Delete(f.ctx, "k"); err != nil {
				t.Fatal(err)
			}
		}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newSparingFixture(t, open, 20, "g", "phone"+store.UserSeparator+"ada")
			f.mustAppend(f.chain("k", 0, 9, time.Hour)...)
			if f.s.Sparing().Err() == nil {
				t.Fatal("the backlog is not reported")
			}
			test.change(t, f)
			for range 2 {
				if err := f.s.Sparing().Recheck(f.ctx, f.s); err != nil {
					t.Fatal(err)
				}
			}
			if err := f.s.Sparing().Err(); (err != nil) != test.isReported {
				t.Errorf("Err() = %v, want a report: %v", err, test.isReported)
			}
		})
	}
}

func testSparingOfLongBacklog(t *testing.T, open Open) {
	f := newSparingFixture(t, open, 1000, "g")
	f.mustAppend(f.chain("k", 0, 199, time.Hour)...)
	f.work("g", 100, -1)
	f.mustAppend(f.entry("k", 200, 199, time.Hour))
	f.wantSpan("halfway", 100, 200)
	f.work("g", 200, -1)
	f.mustAppend(f.entry("k", 201, 200, time.Hour))
	f.wantSpan("at the end", 199, 201)
}

func testSparingYieldsToChosenLimits(t *testing.T, open Open) {
	f := newSparingFixture(t, open, 100, "g")
	f.mustAppend(f.chain("k", 0, 9, time.Hour)...)
	e := f.entry("k", 10, 9, time.Hour)
	e.Trim.MinID = idOf(2)
	f.mustAppend(e)
	f.wantSpan("after MINID", 2, 10)

	e = f.entry("k", 11, 10, time.Hour)
	e.Trim.Keep = 7
	f.mustAppend(e)
	f.wantSpan("after MAXLEN", 5, 11)

	e = f.entry("k", 12, 11, time.Hour)
	e.MaxStored = 5
	f.mustAppend(e)
	f.wantSpan("after MaxStored", 8, 12)

	f.s.Sparing().SetLimit(0)
	f.mustAppend(f.entry("k", 13, 12, time.Hour))
	f.wantSpan("without sparing", 11, 13)

	f.s.Sparing().SetLimit(100)
	f.mustAppend(f.chain("k", 14, 17, time.Hour)...)
	f.clock.advance(2 * time.Hour)
	f.mustAppend(f.entry("k", 18, 17, time.Hour))
	f.wantSpan("after the expiry", 18, 18)
}

func testSparingIgnoresOtherKeys(t *testing.T, open Open) {
	f := newSparingFixture(t, open, 100, "phone"+store.UserSeparator+"ada")
	f.mustCreateGroup("k2", "g", 0, true)
	f.mustAppend(append(f.chain("k", 0, 8, time.Hour), f.chain("plain", 0, 8, time.Hour)...)...)
	f.mustAppend(f.entry("k", 9, 8, time.Hour))
	f.wantSpan("with only a user's group", 7, 9)
	f.wantMessages("without groups, Range", f.readAll("plain"), 6, 7, 8)
}

func testSparingIgnoresRemovedMessages(t *testing.T, open Open) {
	f := newSparingFixture(t, open, 100, "g")
	f.mustAppend(f.chain("k", 0, 9, time.Hour)...)
	f.work("g", 10, 0)
	if _, err := f.s.Delete(t.Context(), "k", idOf(0)); err != nil {
		t.Fatal(err)
	}
	f.mustAppend(f.entry("k", 10, 9, time.Hour))
	f.wantSpan("after the only pending message was deleted", 8, 10)
}

func testSparingAmongManyGroups(t *testing.T, open Open) {
	f := newSparingFixture(t, open, 100, "workers")
	for user := range 32 {
		f.mustCreateGroup("k", fmt.Sprint("phone", store.UserSeparator, user), 0, true)
	}
	for n := range 10 {
		f.mustAppend(f.entry("k", n, n-1, time.Hour))
	}
	f.wantSpan("while the workers have read nothing", 0, 9)

	f.work("workers", 10, -1)
	for n := 10; n < 13; n++ {
		f.mustAppend(f.entry("k", n, n-1, time.Hour))
	}
	if got := len(f.readAll("k")); got > 5 {
		t.Errorf("the key has %d messages, want at most 2 above the limit of 3", got)
	}
}

func testSparingOfVersions(t *testing.T, open Open) {
	f := newSparingFixture(t, open, 20, "g")
	for n := range 8 {
		e := f.entry("k", n, n-1, time.Hour)
		e.Meta, e.Replaces = &message.Meta{Name: fmt.Sprint("job ", n)}, true
		f.mustAppend(e)
	}
	f.wantSpan("with a name for each message", 0, 7)
	if f.s.Sparing().Err() == nil {
		t.Error("the backlog is not reported")
	}
}
