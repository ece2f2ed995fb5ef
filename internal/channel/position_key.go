package channel

import (
	"context"

	"gopush/internal/message"
)

// A client that loads the state of a key asks for the key's position, and then resumes from it.
// That position is normally the key's last ID in the store. But after a loss in the store, that ID
// is also the position of clients that have missed the lost messages, and Resume reports a gap for
// it. A client that reloads its state after each gap would never get past it. So the position must
// lie above the lost messages.

// KeyPosition returns the ID from which a client can resume key without a gap, if it already has
// the state that results from all stored messages.
//
// If Redis has evicted the key, or was emptied just after a push, only the nodes that have seen the
// lost messages may know of them. Until the key's next stored message, these nodes report a gap for
// a position that another node has returned.
func (h *Hub) KeyPosition(ctx context.Context, key string) (int64, error) {
	bounds, err := h.KeyBounds(ctx, key)
	return bounds.Position, err
}

// KeyBounds is like KeyPosition, but also returns the IDs that MayHaveLost needs.
func (h *Hub) KeyBounds(ctx context.Context, key string) (message.KeyBounds, error) {
	before := h.table.snapshotOf(key)
	info, err := h.reader.info(ctx, key)
	if err != nil {
		return message.KeyBounds{}, err
	}
	return h.keyBounds(before, info.Last, info.Since), nil
}

// BacklogWithBounds combines Backlog and KeyBounds in one read of the store.
func (h *Hub) BacklogWithBounds(ctx context.Context, key string, id int64) ([]message.Message, message.KeyBounds, error) {
	before := h.table.snapshotOf(key)
	b, err := h.Backlog(ctx, key, id)
	if err != nil {
		return nil, message.KeyBounds{}, err
	}
	return withoutControl(b.Messages), h.keyBounds(before, b.Last, b.Since), nil
}

// keyBounds returns the bounds of a key, given the fields Last and Since of its store.Info. The
// snapshot must have been taken before the store was read. Otherwise the position could include a
// new message that the read has not seen.
func (h *Hub) keyBounds(before snapshot, last, since int64) message.KeyBounds {
	newest := last
	if before.state.has(loaded) {
		newest = max(last, before.lastStored) // The store may have lost that message.
	}

	// Without a record, a node that has never seen the key reports a gap for a position between 0
	// and "since", even for "newest". So the position moves up to "since", if that is usable.
	position := newest
	hasNoRecord := last == 0
	if hasNoRecord {
		position = max(newest, h.positionAtStartOfRecord(since))
	}
	return message.KeyBounds{Last: newest, Since: since, Position: position}
}

// MayHaveLost reports whether the store may have lost messages of a key after the given ID, in a
// way that their successors do not show. The argument "found" has the first messages after that ID.
// Resume applies the same rule.
func (h *Hub) MayHaveLost(ctx context.Context, b message.KeyBounds, id int64, found []message.Message) bool {
	return h.reader.mayHaveLost(ctx, b, id, found)
}

// PositionAfterLoss returns the ID at which a shared store was created or last lost data. A client
// that resumes from a lower ID gets a gap notice. The result is 0 if that ID is unknown, or is not
// usable as a position. PositionAfterLoss does not block.
func (h *Hub) PositionAfterLoss() int64 {
	if h.shared != nil {
		return h.positionAtStartOfRecord(h.shared.Created())
	}
	return 0
}

// positionAtStartOfRecord returns "since", the ID after which the store's record is complete, if
// that ID is usable as a position. In these cases it returns 0:
//   - The store is not shared, so it cannot lose data while the node runs.
//   - The ID is so old that it merely marks how long the store keeps records. It then advances with
//     the clock, and the position would be outdated at once.
//   - The ID is so recent that a new message may get a lower ID, which the client would skip.
func (h *Hub) positionAtStartOfRecord(since int64) int64 {
	now := h.clock.now()
	if h.shared == nil || since <= message.IDAt(now.Add(-recordLifetime)) {
		return 0
	}

	h.advanceIdlePosition(now, since) // Otherwise an idle node would never get past "since".
	isAheadOfOthers := h.clock.hasOtherWriters() && since > h.RecentID()
	if since > h.Position() || isAheadOfOthers {
		return 0
	}
	return alignID(since + message.IDStep - 1) // Round up, because a lower ID gets a gap notice.
}
