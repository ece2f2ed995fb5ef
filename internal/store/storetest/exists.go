package storetest

import (
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// testExists checks that a key exists from its first message until it is deleted as a whole.
func testExists(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.wantExists("k", false)
	f.mustAppend(f.entry("k", 0, -1, time.Minute))
	f.wantExists("k", true)
	f.clock.advance(time.Hour)
	f.mustAppend(f.entry("other", 1, -1, time.Minute))
	f.wantExists("k", true) // A key still exists after its last message has expired.
	f.mustAppend(f.entry("k", 2, 0, time.Hour))
	n, err := f.s.Delete(f.ctx, "k", idOf(2))
	f.wantCount("Delete of the last message", n, err, 1)
	f.wantExists("k", true)

	n, err = f.s.Delete(f.ctx, "k")
	f.wantCount("Delete of all of an empty key", n, err, 0)
	f.wantExists("k", false)
	if got := f.info("k"); got.Last != idOf(2) || got.Added != 2 {
		t.Errorf("Info of a key that was deleted whole = %+v, want its last ID %d and 2 added", got, idOf(2))
	}
	if got := f.keys(1); !slices.Equal(got, []string{"other"}) {
		t.Errorf("Keys after k was deleted whole = %q, want only other", got)
	}
	n, err = f.s.Delete(f.ctx, "k", idOf(2))
	f.wantCount("Delete of a message of a key that does not exist", n, err, 0)
	n, err = f.s.Trim(f.ctx, "k", 0, 0)
	f.wantCount("Trim of a key that does not exist", n, err, 0)
	f.wantExists("k", false)

	f.wantErrors(f.s.Append(f.ctx, []store.Entry{f.entry("k", 3, -1, time.Hour)}), store.ErrOrder)
	f.wantExists("k", false)
	f.mustAppend(f.entry("k", 3, 2, time.Hour))
	f.wantExists("k", true)
}

func (f *fixture) wantExists(key string, want bool) {
	f.t.Helper()
	if got := f.info(key); got.Exists != want {
		f.t.Fatalf("Info(%q) = %+v, want Exists %v", key, got, want)
	}
	if got := slices.Contains(f.keys(100), key); got != want {
		f.t.Fatalf("Keys have %q: %v, want %v", key, got, want)
	}
}

// testTrimWithAppend checks that the Trim of an entry is applied together with the entry.
func testTrimWithAppend(t *testing.T, open Open) {
	for _, c := range []struct {
		name string
		trim message.Trim
		want []int
	}{
		{"nothing", message.Trim{}, []int{1, 2, 3, 4, 5}},
		{"keep some", message.Trim{Keep: 2}, []int{4, 5}},
		{"keep one", message.Trim{Keep: 1}, []int{5}},
		{"keep none", message.Trim{Keep: -1}, nil},
		{"keep as many as there are", message.Trim{Keep: 5}, []int{1, 2, 3, 4, 5}},
		{"by ID", message.Trim{MinID: idOf(3)}, []int{3, 4, 5}},
		{"by ID, the new one", message.Trim{MinID: idOf(5)}, []int{5}},
		{"by ID, all", message.Trim{MinID: idOf(6)}, nil},
		{"both, ID decides", message.Trim{Keep: 4, MinID: idOf(4)}, []int{4, 5}},
		{"both, number decides", message.Trim{Keep: 1, MinID: idOf(2)}, []int{5}},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFixture(t, open, 0)
			f.mustAppend(f.chain("k", 0, 4, time.Hour)...)
			n, err := f.s.Delete(f.ctx, "k", idOf(0))
			f.wantCount("Delete", n, err, 1)
			e := f.entry("k", 5, 4, time.Hour)
			e.Trim = c.trim
			f.mustAppend(e)
			f.wantMessages("after an append with a Trim Range", f.readAll("k"), c.want...)
			want := store.Info{Last: idOf(5), Added: 6, Length: len(c.want), Since: f.info("k").Since, Exists: true}
			if len(c.want) > 0 {
				want.First = idOf(c.want[0])
			}
			if got := f.info("k"); got != want {
				t.Errorf("after an append with a Trim Info = %+v, want %+v", got, want)
			}
			f.mustAppend(f.entry("k", 6, 5, time.Hour))
			f.wantMessages("after one more Range", f.readAll("k"), append(c.want, 6)...)
		})
	}
}

// testTrimWithEachEntry checks that each entry of a call applies its own Trim, and that a refused
// entry trims nothing.
func testTrimWithEachEntry(t *testing.T, open Open) {
	f := newFixture(t, open, 4)
	f.mustAppend(f.entry("k", 0, -1, time.Hour), f.entry("k", 1, 0, time.Minute))
	f.clock.advance(time.Minute)
	entries := f.chain("k", 2, 9, time.Hour)
	entries[0].Trim.Keep = 2 // keeps messages 0 and 2, because message 1 has expired
	f.mustAppend(entries[0])
	f.wantMessages("expired messages are dropped first: Range", f.readAll("k"), 0, 2)
	for i := range entries {
		entries[i].Trim.Keep = 3
	}
	entries[6].Trim = message.Trim{}
	entries[7].Trim = message.Trim{}
	f.mustAppend(entries[1:]...)
	f.wantMessages("with a cap of 4 after the last two trimmed nothing Range", f.readAll("k"), 6, 7, 8, 9)
	e := f.entry("k", 10, 8, time.Hour)
	e.Trim.Keep = 1
	f.wantErrors(f.s.Append(f.ctx, []store.Entry{e}), store.ErrOrder)
	f.wantMessages("after a refused append Range", f.readAll("k"), 6, 7, 8, 9)
}
