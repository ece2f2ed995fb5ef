package pebble

import (
	"slices"
	"strings"
	"sync"

	pebbledb "github.com/cockroachdb/pebble/v2"
)

// maxHotRecords is the maximum number of records in hotRecords.
const maxHotRecords = 2048

// hotRecords holds records that are in the journal but are missing or outdated in pebble. Every
// append changes a record, and inserting it into a memtable would cost about as much as inserting
// the message. So these records are written to pebble only when the journal ends. Readers must look
// for a record here first.
type hotRecords struct {
	mu    sync.RWMutex
	byKey map[string]record // written only by the goroutine that commits
}

// get returns the record of key, and reports whether h holds it.
func (h *hotRecords) get(key string) (record, bool) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	r, found := h.byKey[key]
	return r, found
}

// canHold reports whether the record of key can be kept in h, because it is there already or there
// is room for it. The second argument is the number of records that the current commit is already
// going to add. Only the goroutine that commits may call canHold.
func (h *hotRecords) canHold(key string, others int) bool {
	_, found := h.byKey[key]
	return found || len(h.byKey)+others < maxHotRecords
}

// put applies a commit: it removes the deleted records and then stores the changed ones.
func (h *hotRecords) put(changed []*record, removed map[string]bool) {
	if len(changed) == 0 && len(removed) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byKey == nil {
		h.byKey = map[string]record{}
	}
	for key := range removed {
		delete(h.byKey, key)
	}
	for _, r := range changed {
		copied := *r
		copied.oldest = nil
		h.byKey[r.key] = copied
	}
}

// writeBack moves all records of h into db, without writing them to the journal again. Only the
// goroutine that commits may call it.
func (h *hotRecords) writeBack(db *pebbledb.DB) error {
	batch := db.NewBatch()
	defer func() { batch.Close() }()
	for _, r := range h.byKey {
		if err := setRecord(batch, &r); err != nil {
			return err
		}
	}
	if err := db.Apply(batch, pebbledb.NoSync); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	clear(h.byKey)
	return nil
}

// after returns the records in h whose keys sort after cursor, in key order.
func (h *hotRecords) after(cursor string) (all []record) {
	h.mu.RLock()
	for key, r := range h.byKey {
		if key > cursor {
			all = append(all, r)
		}
	}
	h.mu.RUnlock()
	slices.SortFunc(all, func(a, b record) int { return strings.Compare(a.key, b.key) })
	return all
}

// recordIterator iterates over the records of all keys in key order. It merges the records in
// memory (hotRecords) with those in pebble.
type recordIterator struct {
	*pebbledb.Iterator
	hot    []record // records from hotRecords that have not been returned yet
	inDB   bool     // Iterator is positioned at a record
	record          // the current record
	err    error
}

// recordsAfter returns an iterator over the records of the keys that sort after cursor. Call its
// method next to get the first record.
func (in *instance) recordsAfter(cursor string) (*recordIterator, error) {
	// Read the records in memory first, so that a record that moves to pebble meanwhile is not
	// missed.
	hot := in.hot.after(cursor)
	iter, err := in.newIterAfter(recordPrefix, cursor)
	if err != nil {
		return nil, err
	}
	return &recordIterator{Iterator: iter, hot: hot, inDB: iter.First()}, nil
}

// next advances to the next record and reports whether there is one.
func (it *recordIterator) next() bool {
	key := ""
	if it.inDB {
		key, _ = splitName(it.Key())
	}
	if len(it.hot) > 0 && (!it.inDB || it.hot[0].key <= key) {
		if it.inDB && it.hot[0].key == key {
			it.inDB = it.Iterator.Next()
		}
		it.record, it.hot = it.hot[0], it.hot[1:]
		return true
	}
	if !it.inDB {
		return false
	}
	it.record = record{key: key}
	it.err = it.record.decode(it.Value())
	it.inDB = it.Iterator.Next()
	return it.err == nil
}

// iterError returns the error that ended the iteration, if any.
func (it *recordIterator) iterError() error {
	if it.err != nil {
		return it.err
	}
	return it.Error()
}
