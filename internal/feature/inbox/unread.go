package inbox

import (
	"context"
	"fmt"

	"gopush/internal/feature/positions"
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

// A reader applies a position and its marks to the entries of an outline, at one moment.
type reader struct {
	positions.Receipt
	floor int64  // all messages up to this place are read
	seen  int64  // all messages up to this place are seen
	user  uint64 // the hash of the user
	now   int64  // in Unix milliseconds
}

func (s *Service) newReader(r positions.Receipt) reader {
	return reader{
		Receipt: r, user: s.hasher.hash(r.User), now: s.now(),
		floor: min(r.Acknowledged, r.Marks.Below(positions.ReadMark, 0)),
		seen:  max(r.Acknowledged, r.Marks.Seen()),
	}
}

// isRead reports whether e is read. A message without a mark is read if the position has reached
// it, or if the user has sent it.
func (r *reader) isRead(e *entry) bool {
	if len(r.Marks) > 0 {
		if isRead, set := r.Marks.Read(e.place()); !set.IsZero() {
			return isRead
		}
	}
	return e.place() <= r.Acknowledged || r.user != 0 && e.details != nil && e.details.sender == r.user
}

func (r *reader) flagsOf(e *entry) Flags { return Flags{r.isRead(e), r.Marks.IsArchived(e.place())} }

// A weight says which counts include a message. The values are the digits of Forecast.Trims.
type weight byte

const (
	notCounted weight = iota
	onlyUnread
	unreadAndUnseen
)

func (r *reader) weightOf(e *entry) weight {
	switch {
	case r.isRead(e) || len(r.Marks) > 0 && r.Marks.IsArchived(e.place()):
		return notCounted
	case e.place() <= r.seen:
		return onlyUnread
	}
	return unreadAndUnseen
}

// count returns the receipt of r with its counts in o.
func (r *reader) count(o *outline, limit countLimit) Receipt {
	receipt := Receipt{Receipt: r.Receipt, MoreUnread: o.after > r.floor}
	visited, size := 0, 0
	for e := range o.live(r.now) {
		if e.place() <= r.floor {
			break
		}
		if visited == int(limit) || size > limit.maxBytes() {
			receipt.MoreUnread = true
			break
		}
		visited++
		size += e.size
		switch r.weightOf(e) {
		case unreadAndUnseen:
			receipt.Unread++
			receipt.Unseen++
		case onlyUnread:
			receipt.Unread++
		}
	}
	return receipt
}

// count returns a position in key with its counts.
func (s *Service) count(ctx context.Context, key string, position positions.Receipt, limit countLimit) (Receipt, error) {
	r := s.newReader(position)
	o, err := s.outlineOf(ctx, key, need{after: r.floor, limit: limit})
	if err != nil {
		return Receipt{}, fmt.Errorf("count unread messages: %w", err)
	}
	return r.count(&o, limit), nil
}
