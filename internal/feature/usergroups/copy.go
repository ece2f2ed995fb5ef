package usergroups

import (
	"context"
	"errors"
	"math"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// copyShared gives the user a copy of the shared group, unless the user already has a group of that
// name. The error is message.ErrNoGroup if there is no shared group.
//
// The copy begins before the first pending message, and moves to the position of the shared group
// last. So a failure or a concurrent read can repeat messages, but cannot skip any.
func (v userView) copyShared(ctx context.Context, key, group string) error {
	if err := checkExists(ctx, v.groups, key, group); err != nil {
		return err
	}
	if err := checkExists(ctx, v.groups, key, StoredName(group, v.user)); !errors.Is(err, message.ErrNoGroup) {
		return err
	}
	last, pending, err := v.readShared(ctx, key, group)
	if err != nil {
		return err
	}
	start := last
	if len(pending) > 0 {
		start = min(last, pending[0].ID-1)
	}
	if err := v.create(ctx, key, group, start, false); errors.Is(err, message.ErrGroupExists) {
		return nil // Another connection of the user is making the copy.
	} else if err != nil || len(pending) == 0 {
		return err
	}
	return v.copyPending(ctx, message.PendingClaim{Key: key, Group: StoredName(group, v.user), Last: last}, pending)
}

// readShared returns the position and the pending entries of a shared group. It reads the position
// first, so that a message that is delivered meanwhile is after the position.
func (v userView) readShared(ctx context.Context, key, group string) (last int64, pending []message.Pending, err error) {
	all, err := v.groups.GroupsOf(ctx, key)
	if err != nil {
		return 0, nil, err
	}
	at := slices.IndexFunc(all, func(g message.Group) bool { return g.Name == group })
	if at < 0 {
		return 0, nil, message.ErrNoGroup
	}
	if all[at].Pending > 0 {
		pending, err = v.groups.PendingRange(ctx, key, group, message.PendingFilter{To: math.MaxInt64, Count: all[at].Pending})
	}
	return all[at].Last, pending, err
}

// copyPending makes the given entries pending in the group of target, each for its consumer, and
// then raises the group's position to target.Last.
func (v userView) copyPending(ctx context.Context, target message.PendingClaim, pending []message.Pending) error {
	byConsumer := map[string][]int64{}
	for _, p := range pending {
		byConsumer[p.Consumer] = append(byConsumer[p.Consumer], p.ID)
	}
	left := len(byConsumer)
	for consumer, ids := range byConsumer {
		c := message.PendingClaim{Key: target.Key, Group: target.Group, Consumer: consumer, Count: 1, JustID: true, Force: true}
		left--
		if left == 0 {
			c.Last = target.Last
		}
		if _, err := v.groups.ClaimPending(ctx, c, ids); err != nil {
			return err
		}
	}
	return nil
}

// checkExists returns nil if the store has the group.
func checkExists(ctx context.Context, groups store.Groups, key, stored string) error {
	_, err := groups.PendingRange(ctx, key, stored, message.PendingFilter{From: math.MaxInt64, To: math.MaxInt64, Count: 1})
	return err
}

func isMissing(err error) bool {
	return errors.Is(err, message.ErrNoGroup) || errors.Is(err, message.ErrNoKey)
}
