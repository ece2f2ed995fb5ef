package storetest

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

func versionTests() map[string]func(*testing.T, Open) {
	return map[string]func(*testing.T, Open){
		"versions/replace before the limit": testReplaceBeforeLimit,
		"versions/limit of earlier entries": testLimitBeforeReplace,
		"versions/refused entries":          testRefusedVersionRemovesNothing,
		"versions/edits":                    testEditNeedsItsVersion,
		"versions/old IDs":                  testOldIDsLastAsLongAsTheMessage,
		"versions/old IDs of signals":       testOldIDsOfSignalsAreForgotten,
		"versions/losses":                   testLossIsNoReplacement,
		"versions/delete":                   testDeleteVersions,
		"versions/adopt":                    testAdoptVersions,
		"versions/prune":                    testPruneVersions,
		"versions/read beside replacements": testRangeBesideReplacements,
	}
}

// version returns message n of key, which follows message n-1 and replaces its older version.
func (f *fixture) version(key string, n int, meta message.Meta) store.Entry {
	e := f.entry(key, n, n-1, time.Hour)
	e.Meta, e.Replaces = &meta, true
	return e
}

// named returns messages of key from the given number on. Each letter is the name of one message,
// and a dot stands for a plain message.
func (f *fixture) named(key string, from int, names string) []store.Entry {
	entries := f.chain(key, from, from+len(names)-1, time.Hour)
	for i, name := range names {
		if name != '.' {
			entries[i] = f.version(key, from+i, message.Meta{Name: string(name)})
		}
	}
	return entries
}

// idOrZero is like idOf, but a negative number stands for no message.
func idOrZero(n int) int64 {
	if n < 0 {
		return 0
	}
	return idOf(n)
}

func (f *fixture) currentID(key string, q store.VersionQuery) int64 {
	f.t.Helper()
	m, err := f.s.CurrentVersion(f.ctx, key, q)
	f.wantError("CurrentVersion", err, nil)
	return cmp.Or(m, new(message.Message)).ID
}

// wantCurrent checks that CurrentVersion returns message number "want" for each of the numbered
// messages of the key "k". If want is 0, it expects no message.
func (f *fixture) wantCurrent(want int, numbers ...int) {
	f.t.Helper()
	for _, n := range numbers {
		if got := f.currentID("k", store.VersionQuery{ID: idOf(n)}); got != idOrZero(want) {
			f.t.Fatalf("CurrentVersion of message %d has the ID %d, want %d", n, got, idOrZero(want))
		}
	}
}

// wantSkipped checks that SkipReplaced maps message number from+i of the key "k" to message number
// want[i].
func (f *fixture) wantSkipped(from int, want ...int) {
	f.t.Helper()
	var ids, wantIDs []int64
	for i, n := range want {
		ids, wantIDs = append(ids, idOf(from+i)), append(wantIDs, idOrZero(n))
	}
	if got, err := f.s.SkipReplaced(f.ctx, "k", ids); err != nil || !slices.Equal(got, wantIDs) {
		f.t.Fatalf("SkipReplaced(%d) = %d, %v, want %d", ids, got, err, wantIDs)
	}
}

// wantKept checks the messages and the record of the key "k", which has no expired messages.
func (f *fixture) wantKept(want ...int) {
	f.t.Helper()
	f.wantMessages("Range", f.readAll("k"), want...)
	if info := f.info("k"); info.Length != len(want) || info.First != idOf(want[0]) {
		f.t.Fatalf("Info = %+v, want that of the messages %v", info, want)
	}
}

func testReplaceBeforeLimit(t *testing.T, open Open) {
	f := newFixture(t, open, 4)
	entries := slices.Concat(f.named("other", 0, "aa"), f.named("plain", 0, ".."), f.named("k", 0, "a.bab.aa"))
	for i := range entries[:8] {
		entries[i].IdemKey = fmt.Append(nil, i)
	}
	f.mustAppend(entries...)
	for i, n := range []int{-1, 0, -1, -1, -1, -1, -1, 0, 2, -1, 3, 6} {
		if want := (store.Version{ID: idOrZero(n), First: idOrZero(n)}); entries[i].Replaced != want {
			t.Errorf("entry %d has replaced %+v, want %+v", i, entries[i].Replaced, want)
		}
	}
	f.wantKept(1, 4, 5, 7)
	f.wantMessages("Range of another key", f.readAll("other"), 1)
	f.wantMessages("Range of a plain key", f.readAll("plain"), 0, 1)
	f.wantSkipped(0, -1, 1, 1, 1, 4, 5, 5, 7)
	m, err := f.s.CurrentVersion(f.ctx, "k", store.VersionQuery{Name: "a"})
	if want := entries[len(entries)-1].Message; err != nil || m == nil || m.Key != "k" || !equalMessages(*m, want) {
		t.Errorf("CurrentVersion = %v, %v, want %v", m, err, want)
	}
	f.mustAppend(f.named("k", 8, "c")...)
	f.wantKept(4, 5, 7, 8)
}

func testLimitBeforeReplace(t *testing.T, open Open) {
	f := newFixture(t, open, 2)
	entries := f.named("k", 0, "a..a")
	entries[1].Expires = f.clock.Now().Add(time.Minute)
	f.mustAppend(entries...)
	f.wantKept(2, 3)
	f.wantCurrent(-1, 0)
	f.wantSkipped(0, 0, 1)
}

func testRefusedVersionRemovesNothing(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	entries := f.named("k", 0, "aaaa")
	entries[0].IdemKey, entries[2].IdemKey = []byte("once"), []byte("once")
	f.mustAppend(entries[0])
	f.wantResults(entries[3:], "order")
	f.wantResults(entries[1:], "", "0", "order")
	f.wantKept(1)

	f.mustAppend(f.streamPart(0, message.StreamBegin))
	f.wantErrors(f.s.Append(f.ctx, f.named("stream", 1, "a")), message.ErrStream)
	_, err := f.s.DeleteVersions(f.ctx, "stream", []int64{idOf(0)}, true)
	f.wantError("DeleteVersions of a stream", err, message.ErrStream)
}

func testEditNeedsItsVersion(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	// The length of this sender takes two bytes in the encoding.
	sender, tags := &message.Sender{User: strings.Repeat("\x05", 300)}, map[string]string{"a": "1", "b": "2"}
	refuse := func(n int, meta message.Meta) {
		t.Helper()
		f.wantResults([]store.Entry{f.version("k", n, meta), f.entry("k", n+1, n, time.Hour)}, "order", "order")
	}
	refuse(0, message.Meta{First: 4})
	f.mustAppend(f.named("k", 0, ".aa")...)
	refuse(3, message.Meta{Name: "a", First: idOf(1)})
	f.mustAppend(f.version("k", 3, message.Meta{Sender: sender, First: idOf(0), Tags: tags}))
	refuse(4, message.Meta{Sender: sender, First: idOf(0), KeepsTags: true})
	edits := []store.Entry{
		f.version("k", 4, message.Meta{Sender: sender, First: idOf(0), KeepsTags: true, Tags: tags}),
		f.version("k", 5, message.Meta{Name: "a", First: idOf(2), KeepsTags: true}),
	}
	f.mustAppend(edits...)
	if want := (store.Version{ID: idOf(3), First: idOf(0)}); edits[0].Replaced != want {
		t.Errorf("the edit has replaced %+v, want %+v", edits[0].Replaced, want)
	}
	f.wantKept(4, 5)
	f.wantCurrent(4, 0, 3, 4)
	f.wantCurrent(5, 1, 2, 5)
	f.mustDelete("k", idOf(4))
	refuse(6, message.Meta{First: idOf(0)})
	f.clock.advance(time.Hour)
	refuse(6, message.Meta{Name: "a", First: idOf(2)})
}

func testOldIDsLastAsLongAsTheMessage(t *testing.T, open Open) {
	const n = 4*store.IDsPerChunk + 2
	f := newFixture(t, open, 0)
	entries := f.named("k", 0, strings.Repeat("ab", n/2))
	entries[n-2].Expires, entries[n-1].Expires = message.Never, message.Never
	f.mustAppend(entries...)
	f.clock.advance(100 * 24 * time.Hour)
	for i := range n {
		f.wantCurrent(n-2+i%2, i)
	}
	f.wantSkipped(n-3, -1, n-2)
	for _, id := range []int64{-1, 0, idOf(3) + 1, math.MaxInt64} {
		if got := f.currentID("k", store.VersionQuery{ID: id}); got != 0 {
			t.Errorf("the ID %d, which no message has had, leads to %d", id, got)
		}
	}
}

// A key that is never quiet must not keep the IDs of all its signals.
func testOldIDsOfSignalsAreForgotten(t *testing.T, open Open) {
	const count, day = 8*store.IDsPerChunk + 1, 24 * time.Hour
	for name, tt := range map[string]struct {
		series, payload    string
		lifetime, interval time.Duration
		isForgotten        bool
	}{
		"expired":      {"any", "{}", time.Hour, time.Minute, true},
		"after a week": {"any", "", 1000 * day, 3 * time.Hour, true},
		"unexpired":    {"any", "{}", day, time.Minute, false},
		"with content": {"any", "42", time.Hour, time.Minute, false},
		"a preview":    {"changed", `"<p>2:1</p>"`, time.Hour, time.Minute, true},
		"an object":    {"changed", `{"a":1}`, time.Hour, time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, open, 0)
			ids := []int64{0}
			for n := range count {
				f.clock.advance(tt.interval)
				e := f.version("k", n, message.Meta{Name: tt.series})
				e.ID, e.Prev = message.IDAt(f.clock.Now()), ids[n]
				e.Payload, e.Expires = []byte(tt.payload), f.clock.Now().Add(tt.lifetime)
				f.mustAppend(e)
				ids = append(ids, e.ID)
				if n%store.IDsPerChunk == 0 {
					f.sweep()
				}
			}

			leadsToCurrent := func(n int) bool { return f.currentID("k", store.VersionQuery{ID: ids[n]}) == ids[count] }
			if !leadsToCurrent(1) || !leadsToCurrent(count-50) {
				t.Error("the first ID or an unexpired one does not lead to the current version")
			}
			if got := !leadsToCurrent(2 * store.IDsPerChunk); got != tt.isForgotten {
				t.Errorf("an old ID is forgotten: %v, want %v", got, tt.isForgotten)
			}
		})
	}
}

func testLossIsNoReplacement(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	entries := f.named("k", 0, "a.abb")
	entries[4].Expires = f.clock.Now().Add(time.Second)
	f.mustAppend(entries...)
	f.mustDelete("k", idOf(1))
	f.clock.advance(time.Second)
	f.mustAppend(f.named("k", 5, "ab")...)
	f.wantSkipped(1, 1)
	f.wantSkipped(4, 4)
	f.wantCurrent(-1, 1, 3, 4)
	f.wantCurrent(5, 0, 2)
}

func testDeleteVersions(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	wantDeleted := func(ids []int64, byAnyID bool, want ...store.Version) {
		t.Helper()
		got, err := f.s.DeleteVersions(f.ctx, "k", ids, byAnyID)
		slices.SortFunc(got, func(a, b store.Version) int { return cmp.Compare(a.ID, b.ID) })
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("DeleteVersions(%d, %t) = %v, %v, want %v", ids, byAnyID, got, err, want)
		}
	}
	wantDeleted([]int64{idOf(0)}, true)
	f.mustAppend(append(f.named("k", 0, ".aaa.."), f.version("k", 6, message.Meta{First: idOf(0)}))...)
	wantDeleted([]int64{idOf(0), idOf(1), idOf(4)}, false, store.Version{ID: idOf(4), First: idOf(4)})
	wantDeleted([]int64{idOf(0), idOf(1), idOf(2), idOf(2), idOf(9)}, true,
		store.Version{ID: idOf(3), First: idOf(3)}, store.Version{ID: idOf(6), First: idOf(0)})
	f.mustAppend(f.named("k", 7, "aa")...)
	wantDeleted([]int64{idOf(1)}, true)
	f.wantKept(5, 8)

	f.mustDelete("k")
	f.wantSkipped(7, 7)
	f.mustAppend(f.named("k", 9, "aa")...)
	_, err := f.s.DeleteKeys(f.ctx, []string{"k"})
	f.wantError("DeleteKeys", err, nil)
	f.wantSkipped(9, 9)
}

func testAdoptVersions(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	entries := append(f.named("k", 0, "a.abbc"), f.version("k", 6, message.Meta{First: idOf(1)}))
	for i := 1; i < len(entries); i++ {
		entries[i].Replaces = false
	}
	f.mustAppend(entries...)
	f.wantKept(0, 1, 2, 3, 4, 5, 6)
	f.wantResults([]store.Entry{f.version("k", 7, message.Meta{Name: "b", First: idOf(3)})}, "order")
	f.wantKept(2, 4, 5, 6)
	f.mustAppend(f.named("k", 7, "ca")...)
	f.wantKept(4, 6, 7, 8)
	f.wantCurrent(8, 0, 2)
	f.wantCurrent(6, 1)
	f.wantSkipped(3, -1, 4, 4)
}

// Each version is followed by a plain message, so it has a run of its own.
func testPruneVersions(t *testing.T, open Open) {
	const n = 160
	f := newFixture(t, open, 4)
	f.mustAppend(f.named("k", 0, strings.Repeat("a.", n/2))...)
	f.wantSkipped(0, 0)
	f.wantSkipped(n-6, n-7, n-5, n-5, n-3, n-2)
	f.wantCurrent(n-2, 0, n/2)
}

// copiedVersions has the names of the messages of the key "versions".
var copiedVersions = "b.b" + strings.Repeat("a", 2*store.IDsPerChunk+1) + "cc."

func (f *fixture) fillVersionsForCopy() {
	n := len(copiedVersions)
	entries := append(f.named("versions", 0, copiedVersions), f.version("versions", n, message.Meta{First: idOf(1)}))
	entries = append(entries, f.named("versions", n+1, "d")...)
	entries[n+1].Replaces = false
	f.mustAppend(entries...)
	f.mustDelete("versions", idOf(n-2))
}

func (f *fixture) describeVersions(add func(...any)) {
	if len(f.readAll("versions")) == 0 {
		return // The stores forget expired versions at different times.
	}
	var ids []int64
	for n := range len(copiedVersions) + 6 {
		ids = append(ids, idOf(n))
		add(n, f.currentID("versions", store.VersionQuery{ID: idOf(n)}))
	}
	add(f.s.SkipReplaced(f.ctx, "versions", ids))
}

// A replacement moves a row from the beginning of its key to the end. A read in several parts would
// find the row twice or, if it is reversed, not at all.
func testRangeBesideReplacements(t *testing.T, open Open) {
	const rows = 1000 // the default limit of a key
	f := newFixture(t, open, rows)
	row := func(n int) store.Entry { return f.version("k", n, message.Meta{Name: strconv.Itoa(n % rows)}) }
	var entries []store.Entry
	for n := range rows {
		entries = append(entries, row(n))
	}
	f.mustAppend(entries...)

	var writer sync.WaitGroup
	defer writer.Wait()
	writing, stop := context.WithCancel(f.ctx)
	defer stop()
	writer.Go(func() {
		for n := rows; writing.Err() == nil; n++ {
			if err := f.s.Append(f.ctx, []store.Entry{row(n)})[0]; err != nil {
				t.Errorf("Append of message %d: %v", n, err)
				return
			}
		}
	})

	for round := range 20 {
		reverse := round%2 == 0
		maxBytes := []int{0, 0, 1 << 20, 1 << 20}[round%4]
		found := f.read("k", 0, math.MaxInt64, reverse, 2*rows, maxBytes)
		names := map[string]bool{}
		for _, m := range found {
			names[m.Meta.Name] = true
		}
		if len(found) != rows || len(names) != rows {
			t.Fatalf("Range with reverse %t and maxBytes %d = %d messages of %d rows, want %d of each", reverse, maxBytes, len(found), len(names), rows)
		}
	}
}
