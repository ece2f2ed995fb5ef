package memory

import (
	"cmp"
	"slices"
)

// table contains the records of all keys in the order of their creation, so that a listing or a
// sweep can continue where it stopped without scanning all keys.
type table struct {
	byKey      map[string]*record
	slots      []slot // sorted by seq; up to half may belong to removed records
	lastSeq    int64  // last number assigned
	emptySlots int    // slots without a record
	existing   int    // keys that exist, see store.Info
	bytes      int64  // approximate memory use of the records and their keys, without messages
}

// slot is the position of a record in the table.
type slot struct {
	seq    int64
	record *record // nil if the record was removed
}

// add adds r, which is new.
func (t *table) add(r *record) {
	t.lastSeq++
	r.seq = t.lastSeq
	t.byKey[r.key] = r
	t.bytes += int64(recordBytes + len(r.key))
	t.slots = append(t.slots, slot{r.seq, r})
}

// remove removes r.
func (t *table) remove(r *record) {
	t.setExists(r, false)
	delete(t.byKey, r.key)
	t.bytes -= int64(recordBytes + len(r.key))
	t.slots[t.indexAfter(r.seq-1)].record = nil
	t.emptySlots++
	if 2*t.emptySlots > len(t.slots) {
		t.slots = slices.DeleteFunc(t.slots, func(p slot) bool { return p.record == nil })
		t.emptySlots = 0
	}
}

// setExists sets whether r's key exists.
func (t *table) setExists(r *record, exists bool) {
	if r.exists == exists {
		return
	}
	r.exists = exists
	if exists {
		t.existing++
	} else {
		t.existing--
	}
}

// indexAfter returns the index of the first slot whose sequence number is greater than seq.
func (t *table) indexAfter(seq int64) int {
	i, _ := slices.BinarySearchFunc(t.slots, seq+1, func(p slot, seq int64) int { return cmp.Compare(p.seq, seq) })
	return i
}
