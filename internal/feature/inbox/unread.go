package inbox

import (
	"context"
	"fmt"
	"math"
	"slices"

	"gopush/internal/feature/positions"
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

// maxLongCounts limits the concurrent reads of pages after the first. Further reads wait.
const maxLongCounts = 4

// counter counts unread messages. It reads the messages instead of keeping numbers, so the result
// is right after messages have expired or were deleted, and a push costs nothing.
type counter struct {
	store Messages
	long  chan struct{} // semaphore for the reads of pages after the first
}

func newCounter(s Messages) *counter {
	return &counter{store: s, long: make(chan struct{}, maxLongCounts)}
}

// count sets the number of unread messages in each receipt. It reads the messages only once.
func (c *counter) count(ctx context.Context, key string, receipts []Receipt, limit countLimit) error {
	if len(receipts) == 0 {
		return nil
	}
	floors := make([]int64, len(receipts))
	for i := range receipts {
		floors[i] = receipts[i].floor()
	}
	sc := c.newScanner(key, limit, func(m *message.Message) bool {
		id := m.FirstID()
		for i, floor := range floors {
			if id > floor { // In a large room, most members have read most messages.
				receipts[i].tally(m, receipts[i].flagsOf(m))
			}
		}
		return true
	})
	if err := sc.scan(ctx, slices.Min(floors), math.MaxInt64); err != nil {
		return fmt.Errorf("count unread messages: %w", err)
	}
	for i := range receipts {
		receipts[i].MoreUnread = sc.cutAt > floors[i]
	}
	return nil
}

// floor returns an ID up to which all messages are read.
func (r *Receipt) floor() int64 { return min(r.Acknowledged, r.Marks.Below(positions.ReadMark, 0)) }

// flagsOf returns the state of m. A message without a mark is read if the position has reached it,
// or if the user has sent it.
func (r *Receipt) flagsOf(m *message.Message) Flags {
	id := m.FirstID()
	isRead := id <= r.Acknowledged || r.User != "" && m.Meta != nil && m.Meta.Sender != nil && m.Meta.Sender.User == r.User
	if len(r.Marks) == 0 {
		return Flags{IsRead: isRead}
	}
	if own, set := r.Marks.Read(id); !set.IsZero() {
		isRead = own
	}
	return Flags{isRead, r.Marks.IsArchived(id)}
}

// tally adds m to the counts of r.
func (r *Receipt) tally(m *message.Message, flags Flags) {
	if flags.isIn(viewUnread) {
		if r.Unread++; m.FirstID() > max(r.Acknowledged, r.Marks.Seen()) {
			r.Unseen++
		}
	}
}
