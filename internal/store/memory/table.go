package memory

import (
	"cmp"
	"slices"
)

// table contains the records of all keys in the order of their creation, so that a listing or a
// sweep can continue where it stopped without scanning all keys.
type table struct {
	byKey   map[string]*record
	places  []place // sorted by number; up to half may belong to removed records
	last    int64   // last number assigned
	gone    int     // places without a record
	existed int     // keys that exist, see store.Info
}

// place is the position of a record in the table.
type place struct {
	number int64
	record *record // nil if the record was removed
}

// add adds r, which is new.
func (t *table) add(r *record) {
	t.last++
	r.number = t.last
	t.byKey[r.key] = r
	t.places = append(t.places, place{r.number, r})
}

// remove removes r.
func (t *table) remove(r *record) {
	t.setExists(r, false)
	delete(t.byKey, r.key)
	t.places[t.after(r.number-1)].record = nil
	if t.gone++; 2*t.gone > len(t.places) {
		t.places = slices.DeleteFunc(t.places, func(p place) bool { return p.record == nil })
		t.gone = 0
	}
}

// setExists sets whether r's key exists.
func (t *table) setExists(r *record, exists bool) {
	if r.exists == exists {
		return
	}
	if r.exists = exists; exists {
		t.existed++
	} else {
		t.existed--
	}
}

// after returns the index of the first place whose number is greater than number.
func (t *table) after(number int64) int {
	i, _ := slices.BinarySearchFunc(t.places, number+1, func(p place, number int64) int { return cmp.Compare(p.number, number) })
	return i
}
