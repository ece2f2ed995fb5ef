package channel

import (
	"context"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A client that loads the state of a key asks for the key's position, and then resumes from it.
// That position is normally the key's last ID in the store. But after a loss in the store, that ID
// is also the position of clients that have missed the lost messages, and Resume reports a gap for
// it. A client that reloads its state after each gap would never get past it. So the position must
// lie above the lost messages.

// KeyPosition returns the ID from which a client can resume key without a gap, if it already has
// the state that results from all stored messages.
func (h *Hub) KeyPosition(ctx context.Context, key string) (int64, error) {
	before := h.table.snapshotOf(key)
	info, err := h.reader.info(ctx, key)
	if err != nil {
		return 0, err
	}
	return h.keyPosition(before, info.Last, info.Since), nil
}

// BacklogWithPosition combines Backlog and KeyPosition in one read of the store.
func (h *Hub) BacklogWithPosition(ctx context.Context, key string, id int64) ([]message.Message, int64, error) {
	before := h.table.snapshotOf(key)
	b, err := h.Backlog(ctx, key, id)
	if err != nil {
		return nil, 0, err
	}
	return withoutControl(b.Messages), h.keyPosition(before, b.Last, b.Since), nil
}

// keyPosition returns the position of a key, given the fields Last and Since of its store.Info. The
// snapshot must have been taken before the store was read. Otherwise the position could include a
// new message that the read has not seen.
func (h *Hub) keyPosition(before snapshot, last, since int64) int64 {
	if last == 0 {
		// All nodes accept this position, whereas only this node knows the snapshot.
		last = h.positionAtStartOfRecord(since)
	}
	if before.state&loaded != 0 {
		return max(last, before.lastStored)
	}
	return last
}

// PositionAfterLoss returns the ID at which a shared store was created or last lost data. A client
// that resumes from a lower ID gets a gap notice. The result is 0 if that ID is unknown, or is not
// usable as a position. PositionAfterLoss does not block.
func (h *Hub) PositionAfterLoss() int64 {
	if s, ok := h.cfg.Store.(store.Dated); ok {
		return h.positionAtStartOfRecord(s.Created())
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
	oldest := message.IDAt(h.clock.now().Add(-recordLifetime))
	if !h.cfg.Store.Traits().Shared || since <= oldest || since > min(h.Position(), h.RecentID()) {
		return 0
	}
	return alignID(since + message.IDStep - 1)
}
