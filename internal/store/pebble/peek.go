package pebble

import (
	"bytes"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/store"
)

// PeekItems returns the items of a set, which may have expired, without changing the store. It
// returns no items if OpenSource fails, for example because there is no store yet, or because a
// node has it open.
func PeekItems(cfg Config, set string) (items []store.Item, err error) {
	opened, openErr := OpenSource(cfg)
	if openErr != nil {
		return nil, nil
	}
	defer opened.Close()

	prefix := appendItemKey(nil, set, "")
	iter, err := opened.(*source).reader.NewIter(&pebbledb.IterOptions{LowerBound: prefix})
	if err != nil {
		return nil, err
	}
	defer iter.Close()
	for ok := iter.First(); ok && bytes.HasPrefix(iter.Key(), prefix); ok = iter.Next() {
		item, err := decodeItem(iter.Key(), iter.Value())
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, iter.Error()
}
