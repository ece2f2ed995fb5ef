package storetest

import (
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// withMaxStored sets the MaxStored of the entries.
func withMaxStored(n int, entries ...store.Entry) []store.Entry {
	for i := range entries {
		entries[i].MaxStored = n
	}
	return entries
}

// testCapOfEntry checks that Entry.MaxStored replaces the store's limit, in both directions.
func testCapOfEntry(t *testing.T, open Open) {
	f := newFixture(t, open, 3)
	limits := map[string]int{"lower": 2, "higher": 5, "unlimited": -1, "default": 0}
	var entries []store.Entry
	for key, limit := range limits {
		entries = append(entries, withMaxStored(limit, f.chain(key, 0, 7, time.Hour)...)...)
	}
	f.mustAppend(entries...)
	for key, first := range map[string]int{"lower": 6, "higher": 3, "unlimited": 0, "default": 5} {
		f.wantMessages("Range of "+key, f.readAll(key), seq(first, 8)...)
	}

	f.mustAppend(f.entry("higher", 8, 7, time.Hour))
	f.wantMessages("Range after an entry without a limit", f.readAll("higher"), 6, 7, 8)
	trimming := f.entry("unlimited", 8, 7, time.Hour)
	trimming.Trim = message.Trim{Keep: 4, MinID: idOf(1)}
	f.mustAppend(withMaxStored(6, trimming)...)
	f.wantMessages("Range after an entry that also trims", f.readAll("unlimited"), 5, 6, 7, 8)
	f.mustAppend(withMaxStored(4, f.chainWithMeta("meta")...)...)
	f.wantMessages("Range of messages with Meta", f.readAll("meta"), 2, 3, 4, 5)

	f.mustAppend(withMaxStored(4, append(f.chain("mixed", 0, 2, time.Hour), f.entry("mixed", 3, 2, time.Second))...)...)
	f.clock.advance(time.Second)
	f.mustAppend(withMaxStored(4, f.entry("mixed", 4, 3, time.Hour))...)
	f.wantMessages("Range after a message has expired early", f.readAll("mixed"), 0, 1, 2, 4)
}

// testCapOfEntryWithGroups checks that all messages of a key with a higher limit can be pending,
// and that the pending entries stay bounded.
func testCapOfEntryWithGroups(t *testing.T, open Open) {
	f := newFixture(t, open, 2)
	f.mustAppend(withMaxStored(4, f.chain("k", 0, 3, time.Hour)...)...)
	f.mustCreateGroup("k", "g", 0, false)
	f.wantDelivered("g", "c", 10, 0, 1, 2, 3)
	f.mustAppend(withMaxStored(4, f.chain("k", 4, 5, time.Hour)...)...)
	f.wantDelivered("g", "c", 10, 4, 5)
	f.wantPending("g", pendingEntry(2, "c", 1), pendingEntry(3, "c", 1), pendingEntry(4, "c", 1), pendingEntry(5, "c", 1))
}
