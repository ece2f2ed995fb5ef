package receipts

import (
	"context"
	"fmt"
	"math"
	"sort"

	"gopush/internal/message"
)

// countLimit is the number of messages after which counting stops. It also stops when the messages
// have more bytes than the method maxBytes returns.
type countLimit int

const (
	fullCount  countLimit = 10_000
	shortCount countLimit = 1_000 // for each key of a request for many keys
)

func (l countLimit) maxBytes() int {
	if l == shortCount {
		return 4 << 20
	}
	return 64 << 20
}

const (
	// These constants limit the pages that are read from the store, in messages and in bytes. The
	// first page is small, because most users have few unread messages.
	firstPage, firstPageBytes = 128, 64 << 10
	laterPage, laterPageBytes = 1024, 1 << 20
	// maxLongCounts limits the concurrent reads of pages after the first. Further reads wait.
	maxLongCounts = 4
)

// counter counts unread messages. It reads the messages instead of keeping numbers, so the result
// is right after messages have expired or were deleted, and a push costs nothing.
type counter struct {
	store Messages
	long  chan struct{} // semaphore for the reads of pages after the first
}

func newCounter(s Messages) *counter {
	return &counter{store: s, long: make(chan struct{}, maxLongCounts)}
}

// newest holds the IDs of the newest messages of a key, in descending order.
type newest struct {
	all    []int64
	sentBy map[string][]int64 // the IDs of the messages that each user has sent
	cutAt  int64              // ID of the newest message that a limit has left out, or 0
}

// count sets the number of unread messages in each receipt. It reads the messages only once.
func (c *counter) count(ctx context.Context, key string, receipts []Receipt, limit countLimit) error {
	if len(receipts) == 0 {
		return nil
	}
	lowest := int64(math.MaxInt64 - 1)
	for i := range receipts {
		lowest = min(lowest, receipts[i].Acknowledged)
	}
	found, err := c.readAfter(ctx, key, lowest, limit)
	if err != nil {
		return fmt.Errorf("count unread messages: %w", err)
	}
	for i := range receipts {
		r := &receipts[i]
		r.Unread = countAbove(found.all, r.Acknowledged) - countAbove(found.sentBy[r.User], r.Acknowledged)
		r.MoreUnread = found.cutAt > r.Acknowledged
	}
	return nil
}

func countAbove(descending []int64, id int64) int {
	return sort.Search(len(descending), func(i int) bool { return descending[i] <= id })
}

// readAfter reads the messages of key that have an ID above the given one, newest first.
func (c *counter) readAfter(ctx context.Context, key string, after int64, limit countLimit) (newest, error) {
	found, bytes := newest{sentBy: map[string][]int64{}}, 0
	page, err := c.store.Range(ctx, key, after+1, math.MaxInt64, true, firstPage, firstPageBytes)
	for err == nil && len(page) > 0 {
		for i := range page {
			if len(found.all) == int(limit) || bytes > limit.maxBytes() {
				found.cutAt = page[i].ID
				return found, nil
			}
			found.add(&page[i])
			bytes += page[i].Size()
		}
		oldest := &page[len(page)-1]
		if oldest.Prev <= after {
			break
		}
		page, err = c.readLaterPage(ctx, key, after+1, oldest.ID-1)
	}
	return found, err
}

func (c *counter) readLaterPage(ctx context.Context, key string, from, to int64) ([]message.Message, error) {
	select {
	case c.long <- struct{}{}:
		defer func() { <-c.long }()
		return c.store.Range(ctx, key, from, to, true, laterPage, laterPageBytes)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (n *newest) add(m *message.Message) {
	n.all = append(n.all, m.ID)
	if m.Meta != nil && m.Meta.Sender != nil && m.Meta.Sender.User != "" {
		user := m.Meta.Sender.User
		n.sentBy[user] = append(n.sentBy[user], m.ID)
	}
}
