package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"gopush/internal/store"
)

// itemStore implements store.Items.
type itemStore struct{ database }

var (
	putItemsScript    = newWriter("items", "putitems")
	createItemScript  = newWriter("items", "createitem")
	deleteItemsScript = newRemover("items", "deleteitems")

	// These scripts also run while Redis is full; see store.WithReserve.
	putReserveItemsScript   = newRemover("items", "putitems")
	createReserveItemScript = newRemover("items", "createitem")
)

// maxCallItems is the maximum number of items in one call of a script, so that other clients of
// Redis do not wait long.
const maxCallItems = 256

// PutItems implements store.Items.
func (s *itemStore) PutItems(ctx context.Context, items []store.Item) error {
	if store.MayUseReserve(ctx) {
		return s.writeItems(ctx, putReserveItemsScript, items)
	}
	return s.writeItems(ctx, putItemsScript, items)
}

// DeleteItems implements store.Items. It is allowed even when Redis is full.
func (s *itemStore) DeleteItems(ctx context.Context, items []store.Item) error {
	return s.writeItems(ctx, deleteItemsScript, items)
}

// writeItems runs a script for all items, in one round trip.
func (s *itemStore) writeItems(ctx context.Context, sc script, items []store.Item) error {
	if err := store.CheckItems(items...); err != nil || len(items) == 0 {
		return err
	}
	build := func(parts []itemPart) scriptCall { return s.itemsCall(sc, parts) }
	var failure error
	mayHaveWritten := false
	for _, r := range s.redis.runMultiKey(ctx, splitItems(items), countFittingItemParts, build) {
		failure = cmp.Or(failure, r.Err)
		mayHaveWritten = mayHaveWritten || !errors.Is(r.Err, store.ErrUnavailable)
	}
	switch {
	case failure == nil:
		return nil
	case mayHaveWritten && errors.Is(failure, store.ErrUnavailable):
		return fmt.Errorf("%w: only some of the items were written: %v", store.ErrUnknown, failure)
	}
	return fmt.Errorf("write items: %w", failure)
}

// An itemPart holds items of one set that are written in the same call of a script.
type itemPart struct {
	items []*store.Item
	bytes int
}

// splitItems groups the items by set, and splits each group into parts that fit into one script
// call. A call may be retried after later calls have run. So items with the same name stay in one
// part, where their order is kept.
func splitItems(items []store.Item) (parts []itemPart) {
	sorted := make([]*store.Item, len(items))
	for i := range items {
		sorted[i] = &items[i]
	}
	slices.SortStableFunc(sorted, func(a, b *store.Item) int {
		return cmp.Or(strings.Compare(a.Set, b.Set), strings.Compare(a.Name, b.Name))
	})
	for len(sorted) > 0 {
		p := leadingItemPart(sorted)
		parts, sorted = append(parts, p), sorted[len(p.items):]
	}
	return parts
}

// leadingItemPart returns the first part of the sorted items.
func leadingItemPart(sorted []*store.Item) itemPart {
	// Items with the same name are split only if there are very many of them, because Lua limits
	// the number of arguments of a command.
	const maxWithRepeats = 8 * maxCallItems
	n, bytes := 0, 0
	for ; n < min(len(sorted), maxWithRepeats) && sorted[n].Set == sorted[0].Set; n++ {
		if (n >= maxCallItems || bytes >= maxCallBytes) && sorted[n].Name != sorted[n-1].Name {
			break
		}
		bytes += len(sorted[n].Name) + len(sorted[n].Value)
	}
	return itemPart{sorted[:n], bytes}
}

// countFittingItemParts returns how many leading parts fit into one call, at least one.
func countFittingItemParts(parts []itemPart) int {
	return countFitting(parts, maxCallItems, func(p *itemPart) (int, int) { return len(p.items), p.bytes })
}

// itemsCall returns the call of a script that uses the function eachSet of lua/items.lua.
func (s *itemStore) itemsCall(sc script, parts []itemPart) scriptCall {
	call := scriptCall{script: sc, args: []string{s.now.millis()}}
	for _, p := range parts {
		call.names = append(call.names, s.keyspace.itemNames(p.items[0].Set)...)
		call.args = append(slices.Grow(call.args, 1+2*len(p.items)), strconv.Itoa(len(p.items)))
		for _, it := range p.items {
			call.args = append(call.args, it.Name)
		}
		for _, it := range p.items {
			call.args = append(call.args, formatItem(it))
		}
	}
	return call
}

// CreateItem implements store.Items.
func (s *itemStore) CreateItem(ctx context.Context, it store.Item) (stored store.Item, created bool, err error) {
	if err := store.CheckItems(it); err != nil {
		return store.Item{}, false, err
	}
	sc := createItemScript
	if store.MayUseReserve(ctx) {
		sc = createReserveItemScript
	}
	build := func(parts []itemPart) scriptCall { return s.itemsCall(sc, parts) }
	r := s.redis.runMultiKey(ctx, splitItems([]store.Item{it}), countFittingItemParts, build)[0]
	if errors.Is(r.Err, store.ErrUnavailable) {
		if existing := s.findDurableItem(ctx, &it); existing != nil {
			return *existing, false, nil
		}
	}
	text := ""
	err = r.Err
	if err == nil {
		text, err = r.Value.ToString()
	}
	created = text == ""
	if created {
		text = formatItem(&it)
	}
	if err == nil {
		stored, err = parseItem(it.Set, it.Name, text)
	}
	if err != nil {
		return store.Item{}, false, fmt.Errorf("create an item: %w", err)
	}
	return stored, created, nil
}

// findDurableItem returns the stored item that has the same set and name as the argument, if the
// replicas have that item. Otherwise, and after any error, it returns nil. A full Redis refuses
// scripts that may write, but allows this read.
func (s *itemStore) findDurableItem(ctx context.Context, it *store.Item) *store.Item {
	name := s.keyspace.name(itemKind, it.Set)
	reply, err := s.redis.readDurable(ctx, name, s.redis.B().Hget().Key(name).Field(it.Name).Build())
	if err != nil {
		return nil
	}
	found, _ := parseStoredItem(it.Set, it.Name, &reply, s.now())
	return found
}
