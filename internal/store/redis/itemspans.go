package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"gopush/internal/store"
)

var listItemsScript = newReader("items", "listitems")

// maxPageItems is the maximum number of items in one page of a span.
const maxPageItems = 2048

// ListItems implements store.Items.
func (s *itemStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	found, err := s.ReadItems(ctx, []store.Span{{Set: set, From: from, To: to, Limit: limit}})
	if err != nil {
		return nil, err
	}
	return found[0], nil
}

// ReadItems implements store.Items. Each round trip reads one page of every unfinished span.
func (s *itemStore) ReadItems(ctx context.Context, spans []store.Span) ([][]store.Item, error) {
	found := make([][]store.Item, len(spans))
	readers := make([]spanReader, len(spans))
	for i, span := range spans {
		readers[i] = spanReader{Span: span, found: &found[i], pageSize: maxPageItems}
		if span.Limit > 0 {
			readers[i].pageSize = min(span.Limit, maxPageItems)
		}
	}
	fit := func(rest []spanReader) int { return min(len(rest), maxAppendKeys) }
	for len(readers) > 0 {
		now := s.now()
		for i, page := range s.redis.runMultiKey(ctx, readers, fit, s.pagesCall) {
			if err := readers[i].addPage(page, now); err != nil {
				return nil, fmt.Errorf("list items: %w", err)
			}
		}
		readers = slices.DeleteFunc(readers, func(r spanReader) bool { return r.isDone })
	}
	return found, nil
}

// pagesCall returns the call that reads the next page for each reader.
func (s *itemStore) pagesCall(readers []spanReader) scriptCall {
	call := scriptCall{script: listItemsScript, args: []string{s.now.millis()}}
	for _, r := range readers {
		end := "+"
		if r.To != "" {
			end = "(" + r.To
		}
		call.names = append(call.names, s.keyspace.itemNames(r.Set)...)
		call.args = append(call.args, "["+r.From, end, strconv.Itoa(r.pageSize))
	}
	return call
}

// A spanReader collects the items of a span. From is the name at which its next page begins.
type spanReader struct {
	store.Span
	found    *[]store.Item
	pageSize int
	isDone   bool
}

// addPage appends the unexpired items of a page to r.found, and advances to the next page.
func (r *spanReader) addPage(page reply, now time.Time) error {
	if page.Err != nil {
		return page.Err
	}
	if page.Value.IsInt64() {
		r.isDone = true // The span has no more items.
		return nil
	}
	values, err := page.Value.ToArray()
	if err == nil && len(values) == 0 {
		return nil // The script has left this span for the next call.
	}
	if err != nil || len(values) != 2 {
		return errMalformedItem
	}
	names, err := values[0].AsStrSlice()
	if err != nil {
		return errMalformedItem
	}
	items, err := appendStoredItems(nil, r.Set, names, &values[1], now)
	if err != nil {
		return err
	}
	for _, it := range items {
		if it != nil && !r.isFull() {
			*r.found = append(*r.found, *it)
		}
	}
	r.isDone = r.isFull() || len(names) < r.pageSize
	if !r.isDone {
		r.From = store.NameAfter(names[len(names)-1])
		r.pageSize = max(r.pageSize, maxCallItems) // Many more items may have expired.
	}
	return nil
}

func (r *spanReader) isFull() bool { return r.Limit > 0 && len(*r.found) == r.Limit }
