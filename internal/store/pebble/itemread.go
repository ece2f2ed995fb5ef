package pebble

import (
	"context"
	"errors"
	"slices"
	"strings"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/store"
)

// GetItems implements store.Items. It looks the names up in ascending order with one iterator, so
// that each block of a table is read at most once.
func (s *itemStore) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	order := make([]int, len(names))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return strings.Compare(names[a], names[b]) })
	found, now := make([]*store.Item, len(names)), s.cfg.Now().UnixMilli()
	err := s.readItems(ctx, set, "", "", func(iter *pebbledb.Iterator) error {
		var name []byte
		for _, i := range order {
			name = appendItemKey(name[:0], set, names[i])
			// Pebble treats the whole key as its prefix, so this is an exact match.
			if !iter.SeekPrefixGE(name) {
				if err := iter.Error(); err != nil {
					return err
				}
				continue
			}
			v, err := iterItem(iter)
			if err != nil {
				return err
			}
			if v.expires > now {
				it := v.export(set, names[i])
				found[i] = &it
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// ListItems implements store.Items. Recently deleted items at the beginning of the range slow it
// down, so a caller that uses a set as a queue should begin where it has stopped.
func (s *itemStore) ListItems(ctx context.Context, set, from, to string, limit int) (found []store.Item, err error) {
	err = s.scanItems(ctx, set, from, to, func(name []byte, v itemValue) bool {
		found = append(found, v.export(set, string(name)))
		return len(found) != limit
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// CountItems implements store.Items. It reads the whole set.
func (s *itemStore) CountItems(ctx context.Context, set string) (n int, err error) {
	err = s.scanItems(ctx, set, "", "", func([]byte, itemValue) bool {
		n++
		return true
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

// scanItems calls visit for each unexpired item in a range of names, until visit returns false. The
// arguments of visit are valid only during the call.
func (s *itemStore) scanItems(ctx context.Context, set, from, to string, visit func(name []byte, v itemValue) bool) error {
	prefixLen, now := len(appendItemKey(nil, set, "")), s.cfg.Now().UnixMilli()
	return s.readItems(ctx, set, from, to, func(iter *pebbledb.Iterator) error {
		for ok := iter.First(); ok && ctx.Err() == nil; ok = iter.Next() {
			v, err := iterItem(iter)
			if err != nil || v.expires > now && !visit(iter.Key()[prefixLen:], v) {
				return err
			}
		}
		return ctx.Err()
	})
}

// readItems calls read with an iterator over a range of names, as ListItems defines it. Any error
// that it returns wraps store.ErrUnavailable.
func (s *itemStore) readItems(ctx context.Context, set, from, to string, read func(*pebbledb.Iterator) error) error {
	bounds := new(pebbledb.IterOptions)
	bounds.LowerBound, bounds.UpperBound = itemBounds(set, from, to)
	return s.db.withInstance(ctx, func(in *instance) error {
		if to != "" && from >= to {
			return nil
		}
		iter, err := in.db.NewIter(bounds)
		if err == nil {
			err = errors.Join(read(iter), iter.Close())
		}
		if err != nil {
			return unavailable(err)
		}
		return nil
	})
}

// iterItem returns the item at the iterator's position. Its data is valid until the iterator moves.
func iterItem(iter *pebbledb.Iterator) (v itemValue, err error) {
	value, err := iter.ValueAndErr()
	if err == nil {
		err = v.decode(value)
	}
	return v, err
}
