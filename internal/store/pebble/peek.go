package pebble

import (
	"bytes"
	"errors"
	"io/fs"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/store"
)

// PeekItems returns the items of a set, which may have expired, without changing the store. It
// returns no items if there is no store yet, and an error if a node has it open.
func PeekItems(cfg Config, set string) (items []store.Item, err error) {
	opened, err := OpenSource(cfg)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errNoStore) {
		return nil, nil
	}
	if err != nil {
		return nil, err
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
