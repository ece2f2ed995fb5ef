package storetest

import (
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// RunReopen tests that a store keeps its data when it is closed and opened again.
func RunReopen(t *testing.T, open Open) {
	t.Run("reopen", func(t *testing.T) {
		t.Parallel()
		testReopen(t, open)
	})
	t.Run("reopen with items and Meta", func(t *testing.T) {
		t.Parallel()
		testReopenItemsAndMeta(t, open)
	})
}

func testReopen(t *testing.T, open Open) {
	f := newFixture(t, open, 5)
	if traits := f.s.Traits(); !traits.Durable {
		t.Errorf("Traits = %+v, want Durable for a store that can be reopened", traits)
	}
	f.mustAppend(f.chain("k", 0, 6, time.Hour)...)
	f.mustAppend(f.entry("short", 0, -1, time.Minute))
	f.mustAppend(f.entry("gone", 0, -1, time.Hour))
	n, err := f.s.Delete(f.ctx, "gone")
	f.wantCount("Delete", n, err, 1)
	f.putToken("k", 1, time.Hour)
	f.putToken("k", 2, time.Hour)
	if err := f.s.SetIDLimit(f.ctx, "a", idOf(100)); err != nil {
		t.Fatalf("SetIDLimit: %v", err)
	}
	n, err = f.s.DeleteTokens(f.ctx, "k", tokenHash(2))
	f.wantCount("DeleteTokens", n, err, 1)
	f.mustCreateGroup("k", "g", 0, false)
	f.mustCreateGroup("k", "h", message.LastID, false)
	f.wantDelivered("g", "c", 4, 2, 3, 4, 5)
	n, err = f.s.Ack(f.ctx, "k", "g", idOf(2), idOf(4))
	f.wantCount("Ack", n, err, 2)
	seen := f.clock.Now()
	f.mustAppend(f.idemEntry("a", "idem", 0, -1), f.idemEntry("b", "idem", 1, 0))
	n, err = f.s.Delete(f.ctx, "idem")
	f.wantCount("Delete", n, err, 2)
	before := f.info("k")
	f.beginEpochAndClaim()

	for range 2 {
		if err := f.s.Close(); err != nil {
			t.Fatalf("Close: %v", err)
		}
		f.clock.advance(time.Minute)
		f.s = open(t, f.cfg)
		f.wantMessages("after reopening Range", f.readAll("k"), 2, 3, 4, 5, 6)
		f.wantMessages("after reopening Range of an expired message", f.readAll("short"))
		if got := f.info("k"); got != before {
			t.Errorf("after reopening Info = %+v, want %+v", got, before)
		}
		if got := f.info("gone").Last; got != idOf(0) {
			t.Errorf("after reopening Last of a key whose messages were deleted = %d, want %d", got, idOf(0))
		}
		if got, want := f.info("unknown"), (store.Info{Since: message.IDAt(startTime)}); got != want {
			t.Errorf("after reopening Info of an unknown key = %+v, want %+v", got, want)
		}
		if got, want := f.keys(2), []string{"k", "short"}; !slices.Equal(got, want) {
			t.Errorf("after reopening Keys = %q, want %q", got, want)
		}
		f.wantExists("gone", false)
		f.wantResults([]store.Entry{f.idemEntry("b", "idem", 2, 1), f.idemEntry("a", "idem", 3, 2)}, "1", "0")
		f.wantGroups("k", message.Group{Name: "g", Last: idOf(5), Read: 6, Lag: 1, Consumers: 1, Pending: 2},
			message.Group{Name: "h", Last: idOf(6), Read: -1})
		f.wantPending("g", pendingEntry(3, "c", 1), pendingEntry(5, "c", 1))
		f.wantConsumers("g", message.Consumer{Name: "c", Pending: 2, Seen: seen})
		f.wantTokens("k", map[byte]time.Duration{1: time.Hour})
		f.wantLimit(idOf(100))
		f.wantEpochAndClaim()
	}
	got := f.s.Append(f.ctx, []store.Entry{f.entry("k", 7, 5, time.Hour)})
	f.wantErrors(got, store.ErrOrder)
	f.mustAppend(f.entry("k", 7, 6, time.Hour))
	f.wantMessages("after reopening and an append Range", f.readAll("k"), 3, 4, 5, 6, 7)
}

func testReopenItemsAndMeta(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	entries := f.chainWithMeta("k")
	f.mustAppend(entries...)
	kept := []store.Item{newItem("a", 1), f.expiringItem("b", time.Hour)}
	f.putItems(append(kept, newItem("deleted", 1), f.expiringItem("expired", time.Minute))...)
	f.deleteItems(newItem("deleted", 1))
	f.wantError("Close", f.s.Close(), nil)
	f.clock.advance(time.Minute)
	f.s = open(t, f.cfg)
	f.wantEntries("after reopening Range", f.readAll("k"), entries)
	f.wantSet(testSet, kept...)
}
