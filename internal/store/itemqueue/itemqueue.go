// Package itemqueue uses a set of items as a queue of work that is due at certain times. The name
// of each item begins with the TimePrefix of its time. The worker deletes the items that it has
// handled.
package itemqueue

import (
	"context"
	"encoding/binary"
	"time"

	"gopush/internal/store"
)

const (
	// PollInterval is how often a worker looks for items that other nodes have added.
	PollInterval = time.Second
	// minPause is the least time between two scans. It lets work accumulate into batches.
	minPause = 100 * time.Millisecond
	// restartInterval is how often a scan begins at the front of the queue. Other scans skip the part
	// that was emptied, because deleted items slow down the embedded store. An item that was written
	// after it was due may therefore wait for this long.
	restartInterval = 5 * time.Second
)

// TimePrefix encodes t, to the millisecond, in 8 bytes whose byte order is the order of the times.
func TimePrefix(t time.Time) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(t.UnixMilli())))
}

// DueTime returns the time at which an item of a queue is due.
func DueTime(it *store.Item) time.Time {
	var prefix [8]byte
	copy(prefix[:], it.Name)
	return time.UnixMilli(int64(binary.BigEndian.Uint64(prefix[:])))
}

// A Scanner finds the items of a set that are due. It is not safe for concurrent use.
type Scanner struct {
	Items store.Items
	Set   string

	start     string    // the item name at which the next scan begins
	restarted time.Time // when a scan last began at the front of the queue
}

// Rewind makes the next scan begin at the front of the queue.
func (q *Scanner) Rewind() { q.start = "" }

// Scan returns the oldest items that are due, up to the given limit. It also returns how long to
// wait before the next scan.
func (q *Scanner) Scan(ctx context.Context, now time.Time, limit int) (due []store.Item, pause time.Duration, err error) {
	if time.Since(q.restarted) > restartInterval {
		q.start, q.restarted = "", time.Now()
	}
	first, err := q.Items.ListItems(ctx, q.Set, q.start, "", 1)
	if err != nil {
		return nil, PollInterval, err
	}
	pause, q.start = PollInterval, TimePrefix(now.Add(-PollInterval))
	if len(first) == 0 {
		return nil, pause, nil
	}
	q.start = min(q.start, first[0].Name)
	if wait := DueTime(&first[0]).Sub(now); wait > 0 {
		return nil, min(max(wait, minPause), pause), nil
	}
	due, err = q.Items.ListItems(ctx, q.Set, first[0].Name, TimePrefix(now.Add(time.Millisecond)), limit)
	return due, minPause, err
}
