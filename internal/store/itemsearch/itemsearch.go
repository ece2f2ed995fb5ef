// Package itemsearch reads long ranges of items in pages, within a limit on the bytes that it
// reads. It is for sets that are not ordered by what the caller looks for.
package itemsearch

import (
	"context"
	"errors"
	"math"
	"sync/atomic"

	"gopush/internal/store"
)

// ErrTooLong means that a search has used up its Budget before it reached its end.
var ErrTooLong = errors.New("the search is too long")

// A Budget limits the bytes that one or more searches read. A search may exceed it by one page. A
// nil Budget has no limit. It is safe for concurrent use.
type Budget struct{ left atomic.Int64 }

// NewBudget returns a Budget of the given size.
func NewBudget(bytes int64) *Budget {
	b := new(Budget)
	b.left.Store(bytes)
	return b
}

// Spend subtracts the size of items, and returns the bytes that are left, which may be negative.
func (b *Budget) Spend(items []store.Item) int64 {
	if b == nil {
		return math.MaxInt64
	}
	return b.left.Add(-sizeOf(items))
}

func sizeOf(items []store.Item) (bytes int64) {
	const overhead = 32 // the version, the expiry and the framing
	for i := range items {
		bytes += int64(len(items[i].Name) + len(items[i].Value) + overhead)
	}
	return bytes
}

// The first page is short, because the size of the items is not known yet.
const (
	firstPageItems = 4
	maxPageItems   = 512
	maxPageBytes   = 1 << 20
)

// EachPage passes the items of span to visit, which may modify them. It ignores span.Limit. The
// error is ErrTooLong, or comes from the store or from visit.
func EachPage(ctx context.Context, s store.Items, span store.Span, b *Budget, visit func([]store.Item) error) error {
	for limit := firstPageItems; ; {
		items, err := s.ListItems(ctx, span.Set, span.From, span.To, limit)
		if err != nil || len(items) == 0 {
			return err
		}
		span.From = store.NameAfter(items[len(items)-1].Name)
		left := b.Spend(items)
		itemBytes := sizeOf(items) / int64(len(items))
		if err := visit(items); err != nil || len(items) < limit {
			return err
		}
		if left <= 0 {
			return ErrTooLong
		}
		limit = min(int(min(left, maxPageBytes)/itemBytes)+1, 8*limit, maxPageItems)
	}
}

// Delete deletes the items of span that match, unless they get a higher version meanwhile. It
// returns their number, also if it fails like EachPage.
func Delete(ctx context.Context, s store.Items, span store.Span, b *Budget, matches func(*store.Item) bool) (deleted int, err error) {
	err = EachPage(ctx, s, span, b, func(items []store.Item) error {
		var found []store.Item
		for i := range items {
			if matches(&items[i]) {
				found = append(found, items[i])
			}
		}
		if len(found) == 0 {
			return nil
		}
		if err := s.DeleteItems(ctx, found); err != nil {
			return err
		}
		deleted += len(found)
		return nil
	})
	return deleted, err
}
