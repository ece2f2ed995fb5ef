package web

import (
	"cmp"
	"context"
	"slices"

	"gopush/internal/message"
)

// LegacyMessages gives access to message processes of gopush-cluster that run alongside this node.
// The gopush-cluster-compatible paths also return the messages that those processes have stored.
type LegacyMessages interface {
	// ReadFromMessageProcesses returns the messages of key after the given ID, oldest first. Some may
	// be copies of this node's messages, with the same IDs.
	ReadFromMessageProcesses(ctx context.Context, key string, after int64) ([]message.Message, error)
	// StoredID converts id, the ID with which a client received a message, to the ID under which the
	// message is stored.
	StoredID(id int64) int64
	// DeleteFromMessageProcesses deletes the messages that those processes have stored for key.
	DeleteFromMessageProcesses(ctx context.Context, key string) error
}

// mergeLegacyMessages merges the messages of legacy that lie in a page's ID range into the page,
// without duplicates. The range extends from the ID from to the page's last ID. An empty page marks
// the end of the history, and its range extends to the ID to.
func mergeLegacyMessages(page, legacy []message.Message, from, to int64) []message.Message {
	if len(legacy) == 0 {
		return page
	}
	if len(page) > 0 {
		to = page[len(page)-1].ID
	}
	all := slices.Clone(page)
	for _, m := range legacy {
		if m.ID >= from && m.ID <= to {
			all = append(all, m)
		}
	}
	slices.SortStableFunc(all, func(a, b message.Message) int { return cmp.Compare(a.ID, b.ID) })
	return slices.CompactFunc(all, func(a, b message.Message) bool { return a.ID == b.ID })
}
