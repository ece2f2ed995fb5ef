// Package itemlog follows a log of items. A log is a set whose names begin with a time, so that its
// newest items can be listed without the older ones. Each feature encodes its own names.
package itemlog

import (
	"context"
	"sync/atomic"
	"time"

	"gopush/internal/store"
)

// A Reader applies the items whose time is not before from. If it succeeds, the next read begins at
// next. Reads overlap, so it sees items repeatedly. A Follower runs one Reader at a time.
type Reader func(ctx context.Context, from, next time.Time) error

// A Follower decides when a log is read, and from where. It is safe for concurrent use.
type Follower struct {
	overlap time.Duration
	now     func() time.Time
	readAt  atomic.Pointer[time.Time] // when the last successful read began, by the real clock

	reading     chan struct{} // capacity 1; full during a read, which owns the fields below
	next, floor time.Time     // the next read begins at the later of these times
}

// Follow returns a Follower at the start of a log whose times come from the clock now. Each read
// reaches back by overlap before the previous read. That allows for slow writes, and for
// differences between the clocks of the nodes.
func Follow(overlap time.Duration, now func() time.Time) *Follower {
	return &Follower{overlap: overlap, now: now, reading: make(chan struct{}, 1), floor: time.Unix(0, 0)}
}

// SkipPast treats the log as read up to the present. Call it before the first read.
func (f *Follower) SkipPast() {
	f.Advance(f.now())
	f.readAt.Store(new(time.Now()))
}

// Advance ensures that no later read begins before t, even if the current read fails or the clock
// is set back. Only a Reader may call it.
func (f *Follower) Advance(t time.Time) {
	if t.After(f.floor) {
		f.floor = t.Round(0) // Names contain the wall clock, so drop the monotonic reading.
	}
}

// Sync reads the new items. Concurrent calls may share a read that began after all of them.
func (f *Follower) Sync(ctx context.Context, read Reader) error {
	return f.readUnlessSince(ctx, time.Now(), read)
}

// CatchUp is like Sync, but does nothing if a successful read began within maxAge. If the node is
// frozen during the read, the result is already too old when it arrives, so the read is repeated.
// There is no third read, because a store that is always slow must not block the caller forever.
// The timeout applies to each read.
func (f *Follower) CatchUp(ctx context.Context, maxAge, timeout time.Duration, read Reader) error {
	for range 2 {
		since := time.Now().Add(-maxAge)
		if f.hasReadSince(since) {
			break
		}
		ctx, cancel := context.WithTimeout(ctx, timeout)
		err := f.readUnlessSince(ctx, since, read)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *Follower) hasReadSince(since time.Time) bool {
	at := f.readAt.Load()
	return at != nil && at.After(since)
}

func (f *Follower) readUnlessSince(ctx context.Context, since time.Time, read Reader) error {
	select {
	case f.reading <- struct{}{}:
		defer func() { <-f.reading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if f.hasReadSince(since) {
		return nil
	}
	began, from, next := time.Now(), f.floor, f.now().Add(-f.overlap)
	if f.next.After(from) {
		from = f.next
	}
	if err := read(ctx, from, next); err != nil {
		return err
	}
	f.next = next
	f.readAt.Store(&began)
	return nil
}

// Scan calls visit for each item of set whose name is not below from, in order, until an error
// occurs. It lists pageSize items at a time.
func Scan(ctx context.Context, items store.Items, set, from string, pageSize int, visit func(*store.Item) error) error {
	for {
		page, err := items.ListItems(ctx, set, from, "", pageSize)
		for i := 0; err == nil && i < len(page); i++ {
			err = visit(&page[i])
		}
		if err != nil || len(page) < pageSize {
			return err
		}
		from = store.NameAfter(page[len(page)-1].Name)
	}
}
