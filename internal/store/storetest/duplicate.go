package storetest

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

func duplicateTests() map[string]func(*testing.T, Open) {
	return map[string]func(*testing.T, Open){
		"duplicate/returns the original ID":   testDuplicateReturnsOriginalID,
		"duplicate/in one call":               testDuplicateInOneCall,
		"duplicate/ignores prev":              testDuplicateIgnoresPrev,
		"duplicate/of another key":            testDuplicateIsPerKey,
		"duplicate/after the window":          testDuplicateAfterWindow,
		"duplicate/window changed":            testDuplicateWindowChanged,
		"duplicate/brief idempotency key":     testDuplicateOfBriefIdemKey,
		"duplicate/of a removed message":      testDuplicateOfRemovedMessage,
		"duplicate/of a key that was deleted": testDuplicateOfDeletedKey,
		"duplicate/of a refused entry":        testDuplicateOfRefusedEntry,
		"duplicate/trims nothing":             testDuplicateTrimsNothing,
		"duplicate/many":                      testDuplicateManyIdemKeys,
		"duplicate/any bytes":                 testDuplicateAnyBytes,
		"duplicate/concurrently":              testDuplicateConcurrently,
		"duplicate/over days":                 testDuplicateOverDays,
		"duplicate/large call":                testDuplicateLargeCall,
	}
}

// idemEntry returns an entry with an idempotency key.
func (f *fixture) idemEntry(idemKey, key string, n, prev int) store.Entry {
	e := f.entry(key, n, prev, time.Hour)
	e.IdemKey = []byte(idemKey)
	return e
}

// wantResults appends entries and checks each result: "" means stored, "order" means ErrOrder, and
// a number means a duplicate of that message.
func (f *fixture) wantResults(entries []store.Entry, want ...string) {
	f.t.Helper()
	var got []string
	for _, err := range f.s.Append(f.ctx, entries) {
		var d *store.DuplicateError
		switch {
		case err == nil:
			got = append(got, "")
		case errors.As(err, &d):
			got = append(got, fmt.Sprint((d.ID-idOf(0))/message.IDStep))
		case errors.Is(err, store.ErrOrder):
			got = append(got, "order")
		default:
			got = append(got, err.Error())
		}
	}
	if !slices.Equal(got, want) {
		f.t.Fatalf("Append = %q, want %q (stored, refused, or a duplicate of that message)", got, want)
	}
}

func testDuplicateReturnsOriginalID(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 0, -1)}, "")
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 1, 0)}, "0")
	f.wantResults([]store.Entry{f.idemEntry("b", "k", 2, 0)}, "")
	f.wantResults([]store.Entry{f.entry("k", 3, 2, time.Hour)}, "")
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 4, 3)}, "0")
	f.wantResults([]store.Entry{f.idemEntry("b", "k", 4, 3)}, "2")
	f.wantMessages("with duplicates Range", f.readAll("k"), 0, 2, 3)
	if got := f.info("k"); got.Last != idOf(3) || got.Added != 3 || got.Length != 3 {
		t.Errorf("with duplicates Info = %+v, want three messages, the last one %d", got, idOf(3))
	}
}

func testDuplicateInOneCall(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.wantResults([]store.Entry{
		f.idemEntry("a", "k", 0, -1),
		f.idemEntry("a", "l", 0, -1),
		f.idemEntry("a", "k", 1, 0), // duplicate of the first entry of this call
		f.idemEntry("b", "k", 2, 1), // refused, because the previous entry of "k" was not stored
		f.idemEntry("b", "l", 1, 0),
		// not a duplicate, because the earlier entry of "k" with "b" was not stored
		f.idemEntry("b", "k", 3, 2),
		f.idemEntry("a", "k", 4, 3),
	}, "", "", "0", "order", "", "order", "0")
	f.wantResults([]store.Entry{f.idemEntry("b", "k", 5, 0), f.idemEntry("b", "k", 6, 5)}, "", "5")
	f.wantMessages("Range of k", f.readAll("k"), 0, 5)
	f.wantMessages("Range of l", f.readAll("l"), 0, 1)
}

func testDuplicateIgnoresPrev(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 0, -1), f.idemEntry("b", "k", 1, 0)}, "", "")
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 2, -1)}, "0")
	f.wantResults([]store.Entry{f.idemEntry("b", "k", 0, -1)}, "1")
	f.wantResults([]store.Entry{f.idemEntry("c", "k", 2, 0), f.idemEntry("a", "k", 3, 2), f.entry("k", 4, 1, time.Hour)}, "order", "0", "order")
	f.wantMessages("Range", f.readAll("k"), 0, 1)
}

func testDuplicateIsPerKey(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	keys := []string{"k", "kk", "}k", "k}a", "a", "ka"}
	for range 2 {
		for i, key := range keys {
			e := []store.Entry{f.idemEntry("a", key, 0, -1)}
			if i%2 == 1 {
				e[0].IdemKey = []byte("}a")
			}
			if len(f.readAll(key)) == 0 {
				f.wantResults(e, "")
			} else {
				f.wantResults(e, "0")
			}
		}
	}
}

func testDuplicateAfterWindow(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.s.SetIdempotencyWindow(time.Hour)
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 0, -1)}, "")
	f.clock.advance(30 * time.Minute)
	f.wantResults([]store.Entry{f.idemEntry("b", "k", 1, 0)}, "")
	f.clock.advance(30*time.Minute - time.Second)
	// The duplicate does not extend the idempotency window.
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 2, 1)}, "0")
	f.clock.advance(time.Second)
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 2, 1)}, "")
	f.wantResults([]store.Entry{f.idemEntry("b", "k", 3, 2)}, "1")
	// The idempotency key "a" now belongs to message 2.
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 3, 2)}, "2")
}

func testDuplicateWindowChanged(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.wantResults([]store.Entry{f.idemEntry("day", "k", 0, -1)}, "")
	f.s.SetIdempotencyWindow(48 * time.Hour)
	f.wantResults([]store.Entry{f.idemEntry("two days", "k", 1, 0)}, "")
	f.clock.advance(24*time.Hour - time.Second)
	f.wantResults([]store.Entry{f.idemEntry("day", "k", 2, 1)}, "0")
	f.clock.advance(time.Second)
	f.wantResults([]store.Entry{f.idemEntry("two days", "k", 2, 1)}, "1")
	// Each idempotency key keeps the window with which it was stored.
	f.wantResults([]store.Entry{f.idemEntry("day", "k", 2, 1)}, "")
	f.s.SetIdempotencyWindow(time.Minute)
	f.clock.advance(24 * time.Hour)
	f.wantResults([]store.Entry{f.idemEntry("day", "k", 3, 2)}, "2")
	f.wantResults([]store.Entry{f.idemEntry("two days", "k", 3, 2)}, "")
}

func testDuplicateOfBriefIdemKey(t *testing.T, open Open) {
	const brief = "gopush-auto-a" // The SDKs rely on this prefix, and on the 15 minutes.
	f := newFixture(t, open, 0)
	// Each key gets its message n. In the key "version", that message replaces the one before.
	entries := func(n int) []store.Entry {
		version := f.idemEntry(brief, "version", n, n-1)
		version.Meta, version.Replaces = &message.Meta{Name: "name"}, true
		return []store.Entry{f.idemEntry(brief, "brief", n, n-1), version, f.idemEntry("own", "own", n, n-1)}
	}
	mixed := []store.Entry{f.idemEntry(brief, "mixed", 0, -1), f.idemEntry("own", "mixed", 1, 0)}
	f.wantResults(append(entries(0), mixed...), "", "", "", "", "")
	f.clock.advance(15*time.Minute - time.Second)
	f.wantResults(entries(1), "0", "0", "0")
	f.clock.advance(time.Second)
	f.wantResults(entries(1), "", "", "0")
	f.clock.advance(23 * time.Hour)
	f.wantResults([]store.Entry{f.idemEntry("own", "own", 1, 0), f.idemEntry("own", "mixed", 2, 1)}, "0", "1")

	// A shorter idempotency window applies to brief idempotency keys too.
	f.s.SetIdempotencyWindow(time.Minute)
	f.wantResults([]store.Entry{f.idemEntry(brief, "short", 0, -1)}, "")
	f.clock.advance(time.Minute)
	f.wantResults([]store.Entry{f.idemEntry(brief, "short", 1, 0)}, "")
}

func testDuplicateOfRemovedMessage(t *testing.T, open Open) {
	f := newFixture(t, open, 3)
	f.wantResults([]store.Entry{f.idemEntry("trimmed", "k", 0, -1), f.idemEntry("deleted", "k", 1, 0), f.idemEntry("capped", "k", 2, 1)}, "", "", "")
	n, err := f.s.Trim(f.ctx, "k", 2, 0)
	f.wantCount("Trim", n, err, 1)
	n, err = f.s.Delete(f.ctx, "k", idOf(1))
	f.wantCount("Delete", n, err, 1)
	short := f.idemEntry("expired", "k", 3, 2)
	short.Expires = f.clock.Now().Add(time.Second)
	never := f.idemEntry("never kept", "k", 4, 3)
	never.Trim.Keep = -1
	f.wantResults([]store.Entry{short, never}, "", "")
	f.clock.advance(time.Minute)
	f.mustAppend(f.chain("k", 5, 10, time.Hour)...)
	for i, idemKey := range []string{"trimmed", "deleted", "capped", "expired", "never kept"} {
		f.wantResults([]store.Entry{f.idemEntry(idemKey, "k", 11, 10)}, fmt.Sprint(i))
	}
	f.wantMessages("Range", f.readAll("k"), 8, 9, 10)
}

// testDuplicateOfDeletedKey checks that retrying a successful push does not restore a deleted key.
func testDuplicateOfDeletedKey(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 0, -1), f.idemEntry("b", "k", 1, 0)}, "", "")
	n, err := f.s.Delete(f.ctx, "k")
	f.wantCount("Delete", n, err, 2)
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 2, 1), f.idemEntry("b", "k", 3, 2)}, "0", "1")
	f.wantExists("k", false)
	f.wantResults([]store.Entry{f.idemEntry("c", "k", 2, 1)}, "")
	f.wantResults([]store.Entry{f.idemEntry("b", "k", 3, 2)}, "1")
}

// testDuplicateOfRefusedEntry checks that the idempotency key of a refused entry is not remembered.
func testDuplicateOfRefusedEntry(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.mustAppend(f.entry("k", 0, -1, time.Hour))
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 1, -1)}, "order")
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 1, 0)}, "")
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 2, 1)}, "1")
}

func testDuplicateTrimsNothing(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.wantResults([]store.Entry{f.idemEntry("a", "k", 0, -1), f.idemEntry("b", "k", 1, 0)}, "", "")
	e := f.idemEntry("a", "k", 2, 1)
	e.Trim.Keep = 1
	f.wantResults([]store.Entry{e}, "0")
	f.wantMessages("Range", f.readAll("k"), 0, 1)
}

func testDuplicateManyIdemKeys(t *testing.T, open Open) {
	f := newFixture(t, open, 10)
	const n = 3000
	var entries []store.Entry
	for i := range n {
		key := fmt.Sprint("k", i%7)
		entries = append(entries, f.idemEntry(fmt.Sprint("idem ", i), key, i, i-7))
	}
	f.mustAppend(entries...)
	f.clock.advance(time.Hour)
	for i := 0; i < n; i += 100 {
		f.wantResults([]store.Entry{f.idemEntry(fmt.Sprint("idem ", i), fmt.Sprint("k", i%7), n+7, n)}, fmt.Sprint(i))
		f.wantResults([]store.Entry{f.idemEntry(fmt.Sprint("idem ", i), fmt.Sprint("k", (i+1)%7), n+7, n)}, "order")
	}
}

func testDuplicateAnyBytes(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	long := slices.Repeat([]byte{0xff}, message.MaxIdemKeyBytes)
	idemKeys := []string{"\x00", "\x00\x00", "{", "}", "\r\n", "ž", string(long), string(long[1:])}
	for i, idemKey := range idemKeys {
		f.wantResults([]store.Entry{f.idemEntry(idemKey, "k", i, i-1)}, "")
	}
	for i, idemKey := range idemKeys {
		f.wantResults([]store.Entry{f.idemEntry(idemKey, "k", 20, 7)}, fmt.Sprint(i))
	}
}

// testDuplicateConcurrently checks that a push is stored once if several writers append it to one
// key.
func testDuplicateConcurrently(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	const writers, rounds = 8, 30
	wins := make([]int, writers)
	originalIDs := make([][rounds]int64, writers)
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for r := range rounds {
				n, err := f.appendWithRetry(fmt.Sprint("round ", r), int64(w))
				if err != nil {
					t.Errorf("Append: %v", err)
					return
				}
				originalIDs[w][r] = n.id
				if n.stored {
					wins[w]++
				}
			}
		})
	}
	wg.Wait()
	total := 0
	for w := range writers {
		total += wins[w]
		if originalIDs[w] != originalIDs[0] {
			t.Errorf("writer %d got the IDs %v, another writer %v", w, originalIDs[w], originalIDs[0])
		}
	}
	if got := len(f.readAll("k")); total != rounds || got != rounds {
		t.Errorf("%d appends were stored, Range has %d messages, want %d", total, got, rounds)
	}
}

// appendOutcome is the outcome of a push: the ID of its message, and whether this call stored it.
type appendOutcome struct {
	id     int64
	stored bool
}

// appendWithRetry appends a message to the key "k". Like a channel, it reads the key's last ID and
// tries again after every ErrOrder.
func (f *fixture) appendWithRetry(idemKey string, writer int64) (appendOutcome, error) {
	for {
		info, err := f.s.Info(f.ctx, "k")
		if err != nil {
			return appendOutcome{}, err
		}
		e := f.idemEntry(idemKey, "k", 0, -1)
		e.Prev = info.Last
		e.ID = max(info.Last, idOf(0)) + (writer+1)*message.IDStep
		var d *store.DuplicateError
		switch err := f.s.Append(f.ctx, []store.Entry{e})[0]; {
		case err == nil:
			return appendOutcome{id: e.ID, stored: true}, nil
		case errors.As(err, &d):
			return appendOutcome{id: d.ID}, nil
		case !errors.Is(err, store.ErrOrder):
			return appendOutcome{}, err
		}
	}
}

// testDuplicateOverDays advances the clock over several windows, and checks that the store always
// knows exactly the idempotency keys of the last window.
func testDuplicateOverDays(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	const steps, window = 40, 6 // The idempotency window of one day is six steps of four hours.
	for i := range steps {
		f.wantResults([]store.Entry{f.idemEntry(fmt.Sprint(i), "k", i, i-1)}, "")
		for back := 1; back < window && back <= i; back++ {
			f.wantResults([]store.Entry{f.idemEntry(fmt.Sprint(i-back), "k", 1000, i)}, fmt.Sprint(i-back))
		}
		if i >= window {
			f.wantResults([]store.Entry{f.idemEntry(fmt.Sprint(i-window), "k", 1000, 0)}, "order")
		}
		f.clock.advance(4 * time.Hour)
	}
}

// testDuplicateLargeCall repeats a call that is larger than a store's internal batches, and checks
// that all its entries are duplicates.
func testDuplicateLargeCall(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	const n = 1500
	var entries []store.Entry
	var want []string
	for i := range n {
		entries = append(entries, f.idemEntry(fmt.Sprint(i), "k", i, i-1))
		want = append(want, fmt.Sprint(i))
	}
	f.mustAppend(entries...)
	for i := range entries {
		entries[i].ID += n * message.IDStep
		entries[i].Prev = entries[i].ID - message.IDStep
	}
	f.wantResults(entries, want...)
	f.wantResults(append(entries, f.idemEntry("new", "k", 2*n, 2*n-1)), append(want, "order")...)
}
