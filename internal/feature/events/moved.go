package events

import (
	"context"
	"encoding/binary"

	"gopush/internal/message"
	"gopush/internal/store"
)

// movedSet has an item for each event that was stored again with the current text of its message,
// and then deleted. The name is the event's old message ID, and the version is the ID before it.
// Readers use these items to distinguish a moved event from a lost event.
const movedSet = "events:moved"

// movedName sorts the newest event first, because readers follow the items backwards.
func movedName(id int64) string { return string(binary.BigEndian.AppendUint64(nil, ^uint64(id))) }

// MovedItem returns the item to store before the event in m is deleted in favour of a copy.
func MovedItem(m *message.Message) store.Item {
	return store.Item{Set: movedSet, Name: movedName(m.ID), Version: m.Prev, Expires: m.Expires}
}

// LastLost returns the highest ID that is really lost, given that the events with after < ID <=
// last are not stored. The result is at most "after" if they have all been moved.
func LastLost(ctx context.Context, items store.Items, after, last int64) (int64, error) {
	const pageItems = 256
	for last > after {
		moved, err := items.ListItems(ctx, movedSet, movedName(last), movedName(after), pageItems)
		if err != nil || len(moved) == 0 {
			return last, err
		}
		for _, it := range moved {
			if it.Name != movedName(last) || it.Version >= last {
				return last, nil
			}
			last = it.Version
		}
	}
	return last, nil
}
