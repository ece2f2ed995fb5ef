package lineage

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A key is a Writer that counts the rows which its loops yield. The stores' contract tests check
// the results of this package, but cannot see their cost.
type key struct {
	rows     map[string][]int64
	messages map[int64]*message.Message
	lastID   int64
	yielded  int
}

func newKey() *key {
	return &key{rows: map[string][]int64{}, messages: map[int64]*message.Message{}}
}

func (k *key) Row(name string) []int64             { return k.rows[name] }
func (k *key) Message(id int64) *message.Message   { return k.messages[id] }
func (k *key) PutRow(name string, numbers []int64) { k.rows[name] = slices.Clone(numbers) }
func (k *key) DeleteRow(name string)               { delete(k.rows, name) }
func (k *key) DeleteMessage(id int64)              { delete(k.messages, id) }

func (k *key) Rows(prefix, from string) iter.Seq2[string, []int64] {
	return func(yield func(string, []int64) bool) {
		for _, name := range slices.Sorted(maps.Keys(k.rows)) {
			if !strings.HasPrefix(name, prefix) || name < prefix+from {
				continue
			}
			k.yielded++
			if !yield(name, k.rows[name]) {
				return
			}
		}
	}
}

func (k *key) MessagesAfter(after int64) iter.Seq[message.Message] {
	return func(yield func(message.Message) bool) {
		for _, id := range slices.Sorted(maps.Keys(k.messages)) {
			if id > after && !yield(*k.messages[id]) {
				return
			}
		}
	}
}

// push appends count versions of a message, or plain messages if meta is nil, and returns their IDs.
func (k *key) push(t *testing.T, count int, meta *message.Meta) (ids []int64) {
	t.Helper()
	for range count {
		e := store.Entry{Message: message.Message{ID: k.lastID + 1, Prev: k.lastID, Payload: []byte("text"), Meta: meta}}
		if meta != nil && !Replace(k, &e) {
			t.Fatalf("Replace refuses the message %d", e.ID)
		}
		k.messages[e.ID] = &e.Message
		k.lastID = e.ID
		ids = append(ids, e.ID)
	}
	return ids
}

func TestEachIDLeadsToTheCurrentVersionCheaply(t *testing.T) {
	t.Parallel()
	const seriesCount = 3
	k := newKey()
	plain := k.push(t, 1, nil)[0]
	original := k.push(t, 1, nil)[0]
	edits := k.push(t, 2, &message.Meta{First: original})
	long := k.push(t, 2*store.IDsPerChunk+2, &message.Meta{Name: "long"})
	deleted := k.push(t, 1, nil)[0]
	k.DeleteMessage(deleted)
	short := k.push(t, 2, &message.Meta{Name: "short"})

	// A search reads the row of each series at most once, and a chunk only if it may have the ID.
	for _, c := range []struct {
		name     string
		id, want int64
		maxRows  int
	}{
		{"a plain message", plain, plain, 0},
		{"a current version", lastOf(long), lastOf(long), 0},
		{"the first ID of an edited message", original, lastOf(edits), 0},
		{"a replaced edit", edits[0], lastOf(edits), seriesCount},
		{"the first ID of a long series", long[0], lastOf(long), seriesCount},
		{"an ID in the first chunk", long[1], lastOf(long), seriesCount + 1},
		{"an ID in the second chunk", long[store.IDsPerChunk+1], lastOf(long), seriesCount + 1},
		{"an ID after the chunks", long[len(long)-2], lastOf(long), seriesCount},
		{"the first ID of a short series", short[0], lastOf(short), seriesCount},
		{"a deleted message", deleted, 0, seriesCount},
	} {
		k.yielded = 0
		var got int64
		if m := Current(k, store.VersionQuery{ID: c.id}); m != nil {
			got = m.ID
		}
		if got != c.want {
			t.Errorf("%s leads to %d, want %d", c.name, got, c.want)
		}
		if k.yielded > c.maxRows {
			t.Errorf("%s takes a search of %d rows, want at most %d", c.name, k.yielded, c.maxRows)
		}
	}
}

func TestSearchEndsWhenEachIDIsFound(t *testing.T) {
	t.Parallel()
	k := newKey()
	firstIDs := map[string]int64{} // by the hash of the series
	for _, name := range []string{"a", "b", "c"} {
		firstIDs[hashOf(name)] = k.push(t, 2, &message.Meta{Name: name})[0]
	}
	inFirstRow := firstIDs[slices.Min(slices.Collect(maps.Keys(firstIDs)))]

	for wantRows, ids := range [][]int64{nil, {inFirstRow}} {
		k.yielded = 0
		findNewest(k, ids)
		if k.yielded != wantRows {
			t.Errorf("the search for %v reads %d rows, want %d", ids, k.yielded, wantRows)
		}
	}
}
