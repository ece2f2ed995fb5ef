package pebble

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"gopush/internal/store"
)

// itemStore implements store.Items.
type itemStore struct{ engine }

// maxItemsPerOp is the maximum number of items that one op writes. Each needs a lookup, during
// which appends wait.
const maxItemsPerOp = 512

// minItemsForIterator is the number of items from which the lookups of an op share an iterator.
const minItemsForIterator = 64

// itemWrite is an item that waits to be written. It shares no memory with the caller's item,
// because the committer may still use it after the caller has given up.
type itemWrite struct {
	name []byte // the pebble key
	itemValue
}

func newItemWrite(it *store.Item) itemWrite {
	return itemWrite{appendItemKey(nil, it.Set, it.Name), itemValue{expires: it.ExpiresMilli(), version: it.Version, data: bytes.Clone(it.Value)}}
}

// PutItems implements store.Items.
func (s *itemStore) PutItems(ctx context.Context, items []store.Item) error {
	return s.writeItems(ctx, items, !store.MayUseReserve(ctx), func(c *commit, w *itemWrite, old *itemValue) error {
		if c.isUnexpired(old) && old.version > w.version {
			return nil
		}
		return c.putItem(w.name, w.itemValue, old)
	})
}

// DeleteItems implements store.Items. It is allowed even when disk space is low.
func (s *itemStore) DeleteItems(ctx context.Context, items []store.Item) error {
	return s.writeItems(ctx, items, false, func(c *commit, w *itemWrite, old *itemValue) error {
		if old == nil || old.version > w.version {
			return nil
		}
		return c.deleteItem(w.name, old)
	})
}

// CreateItem implements store.Items.
func (s *itemStore) CreateItem(ctx context.Context, it store.Item) (store.Item, bool, error) {
	if err := store.CheckItems(it); err != nil {
		return store.Item{}, false, err
	}
	// Reading first returns an existing item even when disk space is low.
	if found, err := s.GetItems(ctx, it.Set, []string{it.Name}); err == nil && found[0] != nil {
		return *found[0], false, nil
	}
	stored, created := store.Item{}, false
	err := s.writeItems(ctx, []store.Item{it}, !store.MayUseReserve(ctx), func(c *commit, w *itemWrite, old *itemValue) error {
		created = !c.isUnexpired(old)
		if !created {
			stored = old.export(it.Set, it.Name)
			return nil
		}
		stored = w.export(it.Set, it.Name)
		return c.putItem(w.name, w.itemValue, old)
	})
	if err != nil {
		return store.Item{}, false, err
	}
	return stored, created, nil
}

// An itemChange applies w to a commit. old is the stored item, which may have expired, or nil.
type itemChange func(c *commit, w *itemWrite, old *itemValue) error

// writeItems calls change for each item, in as many commits as the items need.
func (s *itemStore) writeItems(ctx context.Context, items []store.Item, needsSpace bool, change itemChange) error {
	if err := store.CheckItems(items...); err != nil {
		return err
	}
	for done := 0; done < len(items); {
		o := newItemsOp(items[done:], change)
		o.needsSpace = needsSpace
		err := s.commits.do(ctx, o)
		if done > 0 && errors.Is(err, store.ErrUnavailable) {
			return fmt.Errorf("%w: only some of the items were written: %v", store.ErrUnknown, err)
		}
		if err != nil {
			return err
		}
		done += o.entries
	}
	return nil
}

// newItemsOp returns an op for as many leading items as fit into one, but at least one.
func newItemsOp(items []store.Item, change itemChange) *op {
	o, writes := new(op), make([]itemWrite, 0, min(len(items), maxItemsPerOp))
	for ; o.entries < cap(writes) && o.bytes < maxBatchBytes; o.entries++ {
		w := newItemWrite(&items[o.entries])
		writes = append(writes, w)
		o.bytes += 2*len(w.name) + len(w.data)
	}

	// A commit is atomic, so only the writes of the same item must keep their order.
	slices.SortStableFunc(writes, func(a, b itemWrite) int { return bytes.Compare(a.name, b.name) })
	o.apply = func(c *commit) error { return c.changeItems(writes, change) }
	return o
}

// changeItems calls change for each write. The writes are sorted, so that each search of an
// iterator can continue where the previous one has ended.
func (c *commit) changeItems(writes []itemWrite, change itemChange) (err error) {
	if len(writes) >= minItemsForIterator {
		if c.sortedLookups, err = c.in.db.NewIter(nil); err != nil {
			return err
		}
		defer func() {
			err = errors.Join(err, c.sortedLookups.Close())
			c.sortedLookups = nil
		}()
	}

	for i := range writes {
		old, err := c.item(writes[i].name)
		if err != nil {
			return err
		}
		if err := change(c, &writes[i], old); err != nil {
			return err
		}
	}
	return nil
}

// item returns the item at a pebble key, even if it has expired, or nil if there is none.
func (c *commit) item(name []byte) (*itemValue, error) {
	value, err := c.lookup(name)
	if value == nil || err != nil {
		return nil, err
	}
	v := new(itemValue)
	return v, v.decode(value)
}

// isUnexpired reports whether v is an item that has not expired. v may be nil.
func (c *commit) isUnexpired(v *itemValue) bool { return v != nil && v.expires > c.now.UnixMilli() }

// putItem writes v in place of old, which may be nil. It makes sure that the expiry index has one
// entry for the item, at or before its expiry.
func (c *commit) putItem(name []byte, v itemValue, old *itemValue) error {
	v.indexedAt = store.NeverMilli
	if old != nil {
		v.indexedAt = old.indexedAt
	}
	if v.expires < v.indexedAt {
		if err := c.moveItemExpiry(name, v.indexedAt, v.expires); err != nil {
			return err
		}
		v.indexedAt = v.expires
	}
	return c.put(name, v.encode())
}

// deleteItem removes the item old, which is stored at the given pebble key.
func (c *commit) deleteItem(name []byte, old *itemValue) error {
	c.in.countRemoved(int64(2*len(name) + len(old.data)))
	return errors.Join(c.moveItemExpiry(name, old.indexedAt, store.NeverMilli), c.delete(name))
}

// moveItemExpiry moves an item's entry in the expiry index. The time store.NeverMilli has no entry.
func (c *commit) moveItemExpiry(name []byte, from, to int64) (err error) {
	if from < store.NeverMilli {
		err = c.batch.Delete(itemExpiryKey(from, name), nil)
	}
	if to < store.NeverMilli && err == nil {
		err = c.batch.Set(itemExpiryKey(to, name), nil, nil)
	}
	return err
}
