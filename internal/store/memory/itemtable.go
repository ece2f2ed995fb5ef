package memory

import (
	"container/heap"
	"strings"
	"time"

	"gopush/internal/store"
)

// item is a stored store.Item.
type item struct {
	set     *itemSet
	name    string
	value   string
	version int64
	expires int64 // see store.Item.ExpiresMilli
	index   int   // position in itemTable.byExpiry
}

func (it *item) isExpired(now time.Time) bool { return it.expires <= now.UnixMilli() }

// export returns a copy of the item for a caller.
func (it *item) export() store.Item {
	return store.Item{
		Set: it.set.name, Name: it.name, Version: it.version,
		Value: append([]byte(nil), it.value...), Expires: store.ItemExpiry(it.expires),
	}
}

// itemTable contains all items. The zero value is an empty table.
type itemTable struct {
	sets     map[string]*itemSet // no set is empty
	byExpiry expiryHeap
	bytes    int64 // approximate memory use
}

// find returns an unexpired item, or nil.
func (t *itemTable) find(set, name string, now time.Time) *item {
	if it := t.sets[set].find(name); it != nil && !it.isExpired(now) {
		return it
	}
	return nil
}

// put stores a copy of from, and returns the copy. It replaces any item with the same name.
func (t *itemTable) put(from *store.Item) *item {
	it := t.sets[from.Set].find(from.Name)
	if it == nil {
		it = &item{set: t.openSet(from.Set), name: strings.Clone(from.Name), expires: from.ExpiresMilli()}
		it.set.insert(it)
		heap.Push(&t.byExpiry, it)
		t.bytes += int64(itemBytes + len(it.name))
	}
	t.bytes += int64(len(from.Value) - len(it.value))
	it.value, it.version, it.expires = string(from.Value), from.Version, from.ExpiresMilli()
	heap.Fix(&t.byExpiry, it.index)
	return it
}

// openSet returns the set with the given name, and creates it if necessary.
func (t *itemTable) openSet(name string) *itemSet {
	set := t.sets[name]
	if set == nil {
		if t.sets == nil {
			t.sets = map[string]*itemSet{}
		}
		set = &itemSet{name: strings.Clone(name)}
		t.sets[set.name] = set
		t.bytes += int64(itemSetBytes + len(name))
	}
	return set
}

// remove removes an item, and its set if that becomes empty.
func (t *itemTable) remove(it *item) {
	heap.Remove(&t.byExpiry, it.index)
	t.bytes -= int64(itemBytes + len(it.name) + len(it.value))
	it.set.remove(it)
	if it.set.length == 0 {
		delete(t.sets, it.set.name)
		t.bytes -= int64(itemSetBytes + len(it.set.name))
	}
}

// sweep removes up to limit expired items.
func (t *itemTable) sweep(now time.Time, limit int) {
	for ; limit > 0 && t.hasExpired(now); limit-- {
		t.remove(t.byExpiry[0])
	}
}

// hasExpired reports whether the table contains an expired item.
func (t *itemTable) hasExpired(now time.Time) bool {
	return len(t.byExpiry) > 0 && t.byExpiry[0].isExpired(now)
}

// expiryHeap implements heap.Interface. Its first item expires first.
type expiryHeap []*item

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].expires < h[j].expires }

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *expiryHeap) Push(x any) {
	it := x.(*item)
	it.index = len(*h)
	*h = append(*h, it)
}

func (h *expiryHeap) Pop() any {
	last := len(*h) - 1
	it := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return it
}
