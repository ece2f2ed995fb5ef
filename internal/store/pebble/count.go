package pebble

import (
	"context"
	"sync/atomic"
)

// countPageSize is how many records are counted in one commit.
const countPageSize = 1000

// keyCount tracks the number of existing keys. After the store is opened, a scan counts the
// records, one page per commit. Commits adjust the count for the keys that the scan has already
// passed.
type keyCount struct {
	n        atomic.Int64 // number of keys counted; written by the goroutine that commits
	complete atomic.Bool  // the scan has finished
	cursor   string       // last key scanned; used by the goroutine that commits
}

// countedPage is the result of scanning one page.
type countedPage struct {
	cursor string // the last key of the page
	keys   int64  // number of the page's keys that existed before the commit
	end    bool   // this is the last page
}

// CountKeys returns the number of existing keys. Shortly after Open it may have to count them
// first. If ctx ends before the count is complete, the next call continues it.
func (s *messageStore) CountKeys(ctx context.Context) (int, error) {
	for {
		in, err := s.db.acquireInstance(ctx)
		if err != nil {
			return 0, err
		}
		complete := in.count.complete.Load()
		// Load n after the complete flag, because keyCount.add stores n first.
		n := in.count.n.Load()
		in.inUse.RUnlock()
		if complete {
			return int(n), nil
		}
		if err := s.countNextPage(ctx); err != nil {
			return 0, err
		}
	}
}

// isCountComplete reports whether the scan that counts the keys has finished. It also returns true
// while the database is closed.
func (s *messageStore) isCountComplete() bool {
	in := s.db.current.Load()
	return in == nil || in.count.complete.Load()
}

// countNextPage counts the keys among the next countPageSize records.
func (s *messageStore) countNextPage(ctx context.Context) error {
	return s.commits.do(ctx, &op{entries: countPageSize, noSync: true, apply: (*commit).countPage})
}

func (c *commit) countPage() error {
	if c.counted != nil || c.in.count.complete.Load() {
		return nil
	}
	page := &countedPage{cursor: c.in.count.cursor, end: true}
	iter, err := c.in.recordsAfter(page.cursor)
	if err != nil {
		return err
	}
	defer iter.Close()
	for seen := 0; iter.next(); seen++ {
		if seen == countPageSize {
			page.end = false
			break
		}
		page.cursor = iter.key
		page.keys += iter.exists
	}
	c.counted = page
	return iter.iterError()
}

// add updates the count after the successful commit c.
func (k *keyCount) add(c *commit) {
	n := k.n.Load()
	if page := c.counted; page != nil {
		n += page.keys
		k.cursor = page.cursor
	}
	complete := k.complete.Load() || c.counted != nil && c.counted.end
	for _, r := range c.changed {
		if complete || r.key <= k.cursor {
			n += r.exists - r.existed
		}
		r.existed = r.exists
	}
	k.n.Store(n)
	k.complete.Store(complete)
}
