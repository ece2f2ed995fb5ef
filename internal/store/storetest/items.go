package storetest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// itemTests returns the tests for the contract of store.Items.
func itemTests() map[string]func(*testing.T, Open) {
	return map[string]func(*testing.T, Open){
		"items/versions":          testItemVersions,
		"items/delete":            testDeleteItems,
		"items/create":            testCreateItem,
		"items/expiry":            testItemExpiry,
		"items/ranges":            testItemRanges,
		"items/any bytes":         testItemsOfAnyBytes,
		"items/invalid":           testInvalidItems,
		"items/many":              testManyItems,
		"items/racing writers":    testItemsConcurrently,
		"items/caller owns them":  testCallerOwnsItems,
		"items/apart from keys":   testItemsAreNoKeys,
		"items/random operations": testItemsAgainstModel,
	}
}

// testItemVersions uses neighbouring versions that a float64 cannot tell apart.
func testItemVersions(t *testing.T, open Open) {
	const v = 1 << 60
	f := newFixture(t, open, 0)
	f.putItems()
	f.wantSet(testSet)
	f.putItems(newItem("a", v+1), newItem("b", 9), newItem("c", store.AnyVersion))
	f.putItems(newItem("a", v), newItem("b", 10), newItem("c", 0))
	f.wantSet(testSet, newItem("a", v+1), newItem("b", 10), newItem("c", store.AnyVersion))
	replacement := store.Item{Set: testSet, Name: "b", Version: 10}
	f.putItems(newItem("a", v+3), newItem("b", 10), newItem("a", v+2), replacement)
	f.wantListed(testSet, "", "c", 0, newItem("a", v+3), replacement)
}

func testDeleteItems(t *testing.T, open Open) {
	const v = 1 << 60
	f := newFixture(t, open, 0)
	f.putItems(newItem("a", v), newItem("b", v), newItem("c", v))
	f.deleteItems(newItem("a", v-1), newItem("b", v), newItem("c", store.AnyVersion), newItem("absent", 1), store.Item{Set: "absent"})
	f.wantSet(testSet, newItem("a", v))
	f.putItems(newItem("b", 0))
	f.wantSet(testSet, newItem("a", v), newItem("b", 0))
}

func testCreateItem(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	first := f.expiringItem("a", time.Minute)
	f.wantCreated(first, first, true)
	f.wantCreated(first, first, false)
	f.wantCreated(newItem("a", 7), first, false)
	f.clock.advance(time.Minute)
	f.wantCreated(newItem("a", 0), newItem("a", 0), true)
	f.wantSet(testSet, newItem("a", 0))
}

func testItemExpiry(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	a, b, c := f.expiringItem("a", time.Minute), f.expiringItem("b", time.Hour), newItem("c", 1)
	distant := c
	distant.Expires = message.Never.AddDate(10_000, 0, 0)
	f.putItems(a, f.expiringItem("b", time.Second), distant, newItem("d", 1), f.expiringItem("past", -time.Hour))
	f.putItems(b, f.expiringItem("d", time.Second))
	f.clock.advance(time.Minute - time.Millisecond)
	f.sweepItems()
	f.wantSet(testSet, a, b, c)
	f.clock.advance(time.Millisecond)
	f.wantSet(testSet, b, c)
	f.wantListed(testSet, "", "", 1, b)
	if got, err := f.s.GetItems(f.ctx, testSet, []string{"a"}); err != nil || got[0] != nil {
		t.Fatalf("GetItems of an expired item = %v, %v, want nil", got, err)
	}
	f.putItems(newItem("a", 0)) // The version of an expired item does not count.
	f.clock.advance(10 * 365 * 24 * time.Hour)
	f.sweepItems()
	f.wantSet(testSet, newItem("a", 0), c)
}

// sweepItems makes the store remove expired items now, if it has a method for that.
func (f *fixture) sweepItems() {
	f.t.Helper()
	if s, ok := f.s.(interface{ Sweep(context.Context) error }); ok {
		f.wantError("Sweep", s.Sweep(f.ctx), nil)
	}
}

func testItemRanges(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	var items []store.Item
	for _, name := range []string{"", "\x00", "(", "+", "B", "[", "a", "a\x00", "ab", "\x80", "\xff", "\xff\xff"} {
		items = append(items, newItem(name, 1))
	}
	f.putItems(items...)
	f.wantSet(testSet, items...)
	for i := range items {
		f.wantListed(testSet, items[i].Name, "", 2, items[i:min(i+2, len(items))]...)
		f.wantListed(testSet, store.NameAfter(items[i].Name), "", 0, items[i+1:]...)
		f.wantListed(testSet, "", store.NameAfter(items[i].Name), 100, items[:i+1]...)
	}
	f.wantListed(testSet, "B", "ab", 0, items[4:8]...)
	f.wantListed(testSet, "a", "a", 0)
	f.wantListed(testSet, "b", "a", 0)
}

func testItemsOfAnyBytes(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	items := []store.Item{{
		Set: strings.Repeat("s", store.MaxItemSet), Name: strings.Repeat("\xff", store.MaxItemName), Value: make([]byte, store.MaxItemValue),
	}}
	for _, set := range []string{"s", "sa", "s\x00", "s\x80", "s\x81", "s\xff", "t\x00", "}", "{}", "{s}", "s}", "-}}", "* \n"} {
		items = append(items, store.Item{Set: set, Name: "a", Value: []byte(set)})
	}
	f.putItems(items...)
	for _, it := range items {
		f.wantSet(it.Set, it)
	}
}

func testInvalidItems(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	for _, it := range []store.Item{
		{},
		{Set: strings.Repeat("s", store.MaxItemSet+1)},
		{Set: testSet, Name: strings.Repeat("n", store.MaxItemName+1)},
		{Set: testSet, Value: make([]byte, store.MaxItemValue+1)},
		{Set: testSet, Version: -1},
	} {
		f.wantError("PutItems", f.s.PutItems(f.ctx, []store.Item{newItem("a", 1), it}), store.ErrInvalidItem)
		f.wantError("DeleteItems", f.s.DeleteItems(f.ctx, []store.Item{it}), store.ErrInvalidItem)
		_, _, err := f.s.CreateItem(f.ctx, it)
		f.wantError("CreateItem", err, store.ErrInvalidItem)
	}
	ended, cancel := context.WithCancel(f.ctx)
	cancel()
	f.wantError("PutItems after the context has ended", f.s.PutItems(ended, []store.Item{newItem("a", 1)}), store.ErrUnavailable)
	f.wantSet(testSet)
}

// testManyItems uses more items than a store handles in one step, and lets a long run of them
// expire.
func testManyItems(t *testing.T, open Open) {
	const n, expiring = 2200, 600
	f := newFixture(t, open, 0)
	var items, others []store.Item
	for i := range n {
		items = append(items, f.expiringItem(fmt.Sprintf("%04d", i), time.Duration(1+i/expiring)*time.Hour))
	}
	for i := range 100 {
		others = append(others, store.Item{Set: fmt.Sprint("test:", i), Name: "a"})
	}
	all := slices.Concat(items, others)
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	f.putItems(all...)
	f.wantSet(testSet, items...)
	for _, it := range others {
		f.wantListed(it.Set, "", "", 0, it)
	}
	f.clock.advance(time.Hour)
	f.wantListed(testSet, "", "", 300, items[expiring:expiring+300]...)
	f.wantSet(testSet, items[expiring:]...)
	f.sweepItems()
	f.deleteItems(items[:n-1]...)
	f.wantSet(testSet, items[n-1])
}

func testItemsConcurrently(t *testing.T, open Open) {
	const writers = 16
	f := newFixture(t, open, 0)
	var wg sync.WaitGroup
	var creators atomic.Int64
	stored := make([]store.Item, writers)
	for i := range int64(writers) {
		wg.Go(func() {
			it, created, err := f.s.CreateItem(f.ctx, newItem("created", i))
			stored[i] = it
			if created {
				creators.Add(1)
			}
			if errPut := f.s.PutItems(f.ctx, []store.Item{newItem("raised", i)}); err != nil || errPut != nil {
				t.Errorf("CreateItem and PutItems = %v and %v", err, errPut)
			}
		})
	}
	wg.Wait()
	if creators.Load() != 1 {
		t.Errorf("%d calls created the item, want 1", creators.Load())
	}
	for _, it := range stored {
		f.wantSet(testSet, it, newItem("raised", writers-1))
	}
}

func testCallerOwnsItems(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	it := newItem("a", 1)
	f.putItems(it)
	clear(it.Value)
	listed, err := f.s.ListItems(f.ctx, testSet, "", "", 0)
	f.wantCount("ListItems", len(listed), err, 1)
	clear(listed[0].Value)
	f.wantSet(testSet, newItem("a", 1))
}

func testItemsAreNoKeys(t *testing.T, open Open) {
	f := newFixture(t, open, 0)
	f.putItems(newItem("a", 1))
	if keys := f.keys(10); len(keys) > 0 {
		t.Errorf("Keys = %q, want none", keys)
	}
	f.mustAppend(f.entry(testSet, 0, -1, time.Hour))
	f.mustCreateGroup(testSet, "g", 0, false)
	n, err := f.s.Delete(f.ctx, testSet)
	f.wantCount("Delete", n, err, 1)
	f.wantSet(testSet, newItem("a", 1))
}

// testItemsAgainstModel compares the store with a map, after each step of a fixed random sequence.
func testItemsAgainstModel(t *testing.T, open Open) {
	f, rng, model := newFixture(t, open, 0), rand.New(rand.NewPCG(3, 4)), map[string]store.Item{}
	for range 200 {
		it := newItem(fmt.Sprint(rng.IntN(6)), rng.Int64N(3))
		if ttl := rng.IntN(5); ttl > 0 {
			it.Expires = f.clock.Now().Add(time.Duration(ttl) * time.Minute)
		}
		replaces := model[it.Name].Version <= it.Version
		switch rng.IntN(6) {
		case 0:
			f.deleteItems(it)
			if replaces {
				delete(model, it.Name)
			}
		case 1:
			f.clock.advance(time.Minute)
			maps.DeleteFunc(model, func(_ string, it store.Item) bool { return it.IsExpired(f.clock.Now()) })
		case 2:
			f.sweepItems()
		default:
			f.putItems(it)
			if replaces {
				model[it.Name] = it
			}
		}
		f.wantSet(testSet, slices.SortedFunc(maps.Values(model), func(a, b store.Item) int { return strings.Compare(a.Name, b.Name) })...)
	}
}
