package pebble

import (
	"bytes"
	"context"
	"errors"
	"slices"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/store"
)

// A spanRead is a span with its range of Pebble keys, and the place for its items.
type spanRead struct {
	*store.Span
	lower, upper []byte
	found        *[]store.Item
}

// ReadItems implements store.Items. It reads the spans in ascending order with one iterator, which
// then rarely has to load a block of a table again.
func (s *itemStore) ReadItems(ctx context.Context, spans []store.Span) ([][]store.Item, error) {
	found := make([][]store.Item, len(spans))
	reads := make([]spanRead, 0, len(spans))
	for i, span := range spans {
		lower, upper := itemBounds(span.Set, span.From, span.To)
		if span.To == "" || span.From < span.To {
			reads = append(reads, spanRead{&spans[i], lower, upper, &found[i]})
		}
	}
	slices.SortFunc(reads, func(a, b spanRead) int { return bytes.Compare(a.lower, b.lower) })
	now := s.cfg.Now().UnixMilli()
	err := s.db.withInstance(ctx, func(in *instance) error {
		iter, err := in.db.NewIter(nil)
		if err != nil {
			return unavailable(err)
		}
		for i := 0; i < len(reads) && err == nil; i++ {
			err = reads[i].collect(ctx, iter, now)
		}
		if err = errors.Join(err, iter.Close()); err != nil {
			return unavailable(err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// collect reads the items of the span that have not expired at the given Unix millisecond.
func (r *spanRead) collect(ctx context.Context, iter *pebbledb.Iterator, now int64) error {
	iter.SetBounds(r.lower, r.upper)
	prefixLen := len(r.lower) - len(r.From)
	for ok := iter.SeekGE(r.lower); ok && ctx.Err() == nil; ok = iter.Next() {
		v, err := iterItem(iter)
		if err != nil {
			return err
		}
		if v.expires <= now {
			continue
		}
		*r.found = append(*r.found, v.export(r.Set, string(iter.Key()[prefixLen:])))
		if len(*r.found) == r.Limit {
			break
		}
	}
	return errors.Join(iter.Error(), ctx.Err())
}

// itemBounds returns the Pebble keys between which a range of names lies.
func itemBounds(set, from, to string) (lower, upper []byte) {
	lower, upper = appendItemKey(nil, set, from), appendItemKey(nil, set, to)
	if to == "" {
		upper = prefixEnd(upper)
	}
	return lower, upper
}
