package web

import (
	"cmp"
	"context"
	"slices"

	"gopush/internal/message"
)

// LegacyMessages gives access to gopush-cluster's "message" processes, its servers for stored
// messages, if they run alongside this node. The gopush-cluster-compatible paths also return the
// messages that those processes have stored.
type LegacyMessages interface {
	// ReadFromMessageProcesses returns the messages of key after the given ID, oldest first. Some may
	// be copies of this node's messages, with the same IDs.
	ReadFromMessageProcesses(ctx context.Context, key string, after int64) ([]message.Message, error)
	// StoredID converts id, the ID with which a client received a message, to the ID under which the
	// message is stored.
	StoredID(id int64) int64
	// DeleteFromMessageProcesses deletes the messages that gopush-cluster has stored for key.
	DeleteFromMessageProcesses(ctx context.Context, key string) error
}

// mergeLegacyMessages merges messages from gopush-cluster into a page of this node's messages,
// without duplicates. It adds only messages whose IDs are in the page's range, from <= ID <= to.
func mergeLegacyMessages(page, legacy []message.Message, from, to int64) []message.Message {
	if len(legacy) == 0 {
		return page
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
