package inbox

import (
	"slices"
	"sort"
)

// A tally gives the results of reader.count for many readers of one outline. It looks only at the
// entries that a reader has marked or sent, because the reader's position decides about the others.
type tally struct {
	entries  []*entry           // those that fullCount covers, in the order of the outline
	bySender map[uint64][]int64 // the places of the entries, by the hash of their sender
	// A count is incomplete if the reader's floor is below this ID.
	completeAfter int64
}

func newTally(o *outline, now int64) *tally {
	t := &tally{entries: make([]*entry, 0, len(o.entries)), bySender: map[uint64][]int64{}, completeAfter: o.after}
	size := 0
	for e := range o.live(now) {
		if len(t.entries) == int(fullCount) || size > fullCount.maxBytes() {
			t.completeAfter = max(t.completeAfter, e.place())
			break
		}
		t.entries, size = append(t.entries, e), size+e.size
		if e.details != nil && e.details.sender != 0 {
			t.bySender[e.details.sender] = append(t.bySender[e.details.sender], e.place())
		}
	}
	return t
}

// above returns the number of entries with a higher place than the given one.
func (t *tally) above(place int64) int {
	return sort.Search(len(t.entries), func(i int) bool { return t.entries[i].place() <= place })
}

// exceptions returns the entries that r has marked or sent.
func (t *tally) exceptions(r *reader) (found []*entry) {
	places := append(r.Marks.IDs(), t.bySender[r.user]...)
	slices.Sort(places)
	for _, place := range slices.Compact(places) {
		if i := t.above(place); i < len(t.entries) && t.entries[i].place() == place {
			found = append(found, t.entries[i])
		}
	}
	return found
}

// count returns the receipt of r with its counts.
func (t *tally) count(r *reader) Receipt {
	receipt := Receipt{Receipt: r.Receipt, Unread: t.above(r.Acknowledged), Unseen: t.above(r.seen), MoreUnread: r.floor < t.completeAfter}
	for _, e := range t.exceptions(r) {
		switch isCounted := r.weightOf(e) != notCounted; {
		case isCounted && e.place() <= r.Acknowledged:
			receipt.Unread++
		case !isCounted && e.place() > r.seen:
			receipt.Unread--
			receipt.Unseen--
		case !isCounted && e.place() > r.Acknowledged:
			receipt.Unread--
		}
	}
	return receipt
}
