package pebble

import (
	"bytes"
	"context"
	"time"

	pebbledb "github.com/cockroachdb/pebble/v2"

	"gopush/internal/store"
)

// itemSweeper removes expired items by following the expiry index.
type itemSweeper struct {
	engine
	// from is the pebble key at which the next page begins. The index before it consists of deleted
	// entries, which are slow to skip.
	from []byte
	// restarted is when the sweeper last began at the start of the index. It does so every
	// maxSweepPause, to find the items that had already expired when they were written.
	restarted time.Time
}

// sweepUntil removes expired items until none is left or the given time is reached.
func (w *itemSweeper) sweepUntil(ctx context.Context, end time.Time) error {
	if time.Since(w.restarted) > maxSweepPause {
		w.from, w.restarted = itemExpiryStart(0), time.Now()
	}
	for {
		now := w.cfg.Now().UnixMilli()
		due, err := w.findDueItems(ctx, w.from, itemExpiryStart(now+1))
		if err == nil && len(due) > 0 {
			err = w.commits.do(ctx, &op{entries: len(due), noSync: true, apply: func(c *commit) error { return c.sweepItems(due) }})
		}
		if err != nil {
			return err
		}
		if len(due) < maxItemsPerOp {
			w.from = itemExpiryStart(now)
			return nil
		}
		w.from = due[len(due)-1]
		if time.Now().After(end) {
			return nil
		}
	}
}

// findDueItems returns the first page of the pebble keys in a range of the expiry index.
func (w *itemSweeper) findDueItems(ctx context.Context, from, to []byte) (due [][]byte, err error) {
	if bytes.Compare(from, to) >= 0 { // The clock was set back.
		return nil, nil
	}
	err = w.db.withInstance(ctx, func(in *instance) error {
		iter, err := in.db.NewIter(&pebbledb.IterOptions{LowerBound: from, UpperBound: to})
		if err != nil {
			return err
		}
		for ok := iter.First(); ok && len(due) < maxItemsPerOp; ok = iter.Next() {
			due = append(due, bytes.Clone(iter.Key()))
		}
		return iter.Close()
	})
	return due, err
}

// sweepItems handles entries of the expiry index whose time has come.
func (c *commit) sweepItems(due [][]byte) error {
	for _, entry := range due {
		if err := c.sweepItem(entry); err != nil {
			return err
		}
	}
	return nil
}

// sweepItem removes an entry of the expiry index. It also removes the entry's item, or indexes the
// item anew if its life was extended.
func (c *commit) sweepItem(entry []byte) error {
	at, name, ok := splitItemExpiryKey(entry)
	if !ok {
		return c.batch.Delete(entry, nil)
	}
	v, err := c.item(name)
	switch {
	case err != nil:
		return err
	case v != nil && v.indexedAt == at && !c.isUnexpired(v):
		return c.deleteItem(name, v)
	case v == nil || v.indexedAt != at: // The item has changed since the entry was read.
		return c.batch.Delete(entry, nil)
	}
	if err := c.moveItemExpiry(name, at, store.NeverMilli); err != nil {
		return err
	}
	return c.putItem(name, *v, nil)
}
