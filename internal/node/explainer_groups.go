package node

import (
	"context"
	"errors"

	"gopush/internal/admin/why"
	"gopush/internal/message"
)

const (
	maxGroups  = 1000   // consumer groups of a key included in an answer
	maxPending = 10_000 // pending messages read per group
)

// groups returns the consumer groups of a key, each with its pending messages in the given range of
// IDs.
func (e *explainer) groups(ctx context.Context, key string, from, to int64) ([]why.Group, error) {
	found, err := e.store.GroupsOf(ctx, key)
	if errors.Is(err, message.ErrNoKey) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return askStore(found[:min(len(found), maxGroups)], func(g message.Group) (why.Group, error) {
		group := why.Group{Name: g.Name, Last: g.Last, HasRead: g.Read >= 0}
		if g.Pending == 0 {
			return group, nil
		}
		pending, err := e.store.PendingRange(ctx, key, g.Name, message.PendingFilter{From: from, To: to, Count: maxPending})
		if errors.Is(err, message.ErrNoGroup) {
			err = nil // the group was deleted meanwhile
		}
		group.Pending = pending
		return group, err
	})
}
