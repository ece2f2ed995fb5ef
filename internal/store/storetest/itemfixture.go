package storetest

import (
	"fmt"
	"slices"
	"time"

	"gopush/internal/store"
)

// testSet is the set of the items that newItem returns.
const testSet = "test:set"

// newItem returns an item that never expires. Its value depends on its name and version.
func newItem(name string, version int64) store.Item {
	return store.Item{Set: testSet, Name: name, Version: version, Value: fmt.Appendf(nil, "%s at %d", name, version)}
}

// expiringItem returns an item that expires after ttl.
func (f *fixture) expiringItem(name string, ttl time.Duration) store.Item {
	it := newItem(name, 1)
	it.Expires = f.clock.Now().Add(ttl)
	return it
}

func equalItems(a, b store.Item) bool {
	return a.Set == b.Set && a.Name == b.Name && a.Version == b.Version && a.Expires.Equal(b.Expires) && string(a.Value) == string(b.Value)
}

// formatItems describes the first items briefly.
func formatItems(items []store.Item) string {
	text := fmt.Sprint(len(items), " items")
	for _, it := range items[:min(len(items), 10)] {
		text += fmt.Sprintf(" {%.20q %.20q %d %.20q %v}", it.Set, it.Name, it.Version, it.Value, it.Expires)
	}
	return text
}

func (f *fixture) putItems(items ...store.Item) {
	f.t.Helper()
	f.wantError("PutItems", f.s.PutItems(f.ctx, items), nil)
}

func (f *fixture) deleteItems(items ...store.Item) {
	f.t.Helper()
	f.wantError("DeleteItems", f.s.DeleteItems(f.ctx, items), nil)
}

// wantListed checks the result of ListItems, and of ReadItems for the same span among others.
func (f *fixture) wantListed(set, from, to string, limit int, want ...store.Item) {
	f.t.Helper()
	got, err := f.s.ListItems(f.ctx, set, from, to, limit)
	if err != nil || !slices.EqualFunc(got, want, equalItems) {
		f.t.Fatalf("ListItems(%.20q, %q, %q, %d) = %s, %v, want %s", set, from, to, limit, formatItems(got), err, formatItems(want))
	}
	span := store.Span{Set: set, From: from, To: to, Limit: limit}
	pages, err := f.s.ReadItems(f.ctx, []store.Span{span, {Set: "test:empty"}, span})
	f.wantCount("ReadItems", len(pages), err, 3)
	for i, want := range [][]store.Item{want, nil, want} {
		if !slices.EqualFunc(pages[i], want, equalItems) {
			f.t.Fatalf("ReadItems(%.20q, %q, %q, %d) has the result %d = %s, want %s", set, from, to, limit, i, formatItems(pages[i]), formatItems(want))
		}
	}
}

// wantSet checks that all methods that read agree that a set consists of the given items, which
// must be in the order of their names.
func (f *fixture) wantSet(set string, want ...store.Item) {
	f.t.Helper()
	f.wantListed(set, "", "", 0, want...)
	n, err := f.s.CountItems(f.ctx, set)
	f.wantCount("CountItems", n, err, len(want))
	var names []string
	for _, it := range slices.Backward(want) {
		names = append(names, it.Name, it.Name+" is absent")
	}
	got, err := f.s.GetItems(f.ctx, set, names)
	f.wantCount("GetItems", len(got), err, len(names))
	for i, it := range got {
		if (it == nil) != (i%2 == 1) || it != nil && !equalItems(*it, want[len(want)-1-i/2]) {
			f.t.Fatalf("GetItems(%.20q) for %.20q = %v, in a set of %s", set, names[i], it, formatItems(want))
		}
	}
}

// wantCreated checks the results of CreateItem.
func (f *fixture) wantCreated(it, want store.Item, wantCreated bool) {
	f.t.Helper()
	if got, created, err := f.s.CreateItem(f.ctx, it); err != nil || created != wantCreated || !equalItems(got, want) {
		f.t.Fatalf("CreateItem(%v) = %v, %v, %v, want %v, %v", it, got, created, err, want, wantCreated)
	}
}
