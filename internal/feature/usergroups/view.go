package usergroups

import (
	"context"
	"errors"

	"gopush/internal/message"
	"gopush/internal/store"
)

// view has the methods of store.Groups that use one existing group. They look for the group of user
// first, and then for the one that findOther names.
type view struct {
	groups store.Groups
	user   string // empty for the shared groups
	// findOther returns the stored name of the group to use instead of a missing one. Its error is
	// message.ErrNoGroup if there is none.
	findOther func(ctx context.Context, key, group string) (stored string, err error)
}

// use calls f with the stored name of a group, and again with the result of v.findOther if that
// group is missing.
func (v view) use[T any](ctx context.Context, key, group string, f func(stored string) (T, error)) (T, error) {
	result, err := f(StoredName(group, v.user))
	if !errors.Is(err, message.ErrNoGroup) {
		return result, err
	}
	other, err := v.findOther(ctx, key, group)
	if err != nil {
		return result, err
	}
	return f(other)
}

func (v view) SetGroup(ctx context.Context, key, group string, last int64) error {
	_, err := v.use(ctx, key, group, func(stored string) (struct{}, error) {
		return struct{}{}, v.groups.SetGroup(ctx, key, stored, last)
	})
	return err
}

func (v view) ReadGroup(ctx context.Context, r message.GroupRead) ([]message.Message, error) {
	return v.use(ctx, r.Key, r.Group, func(stored string) ([]message.Message, error) {
		r.Group = stored
		return v.groups.ReadGroup(ctx, r)
	})
}

func (v view) Ack(ctx context.Context, key, group string, ids ...int64) (int, error) {
	n, err := v.use(ctx, key, group, func(stored string) (int, error) {
		n, err := v.groups.Ack(ctx, key, stored, ids...)
		if n == 0 && err == nil {
			err = checkExists(ctx, v.groups, key, stored) // Ack does not report a missing group.
		}
		return n, err
	})
	if isMissing(err) {
		return 0, nil
	}
	return n, err
}

func (v view) CreateConsumer(ctx context.Context, key, group, consumer string) (bool, error) {
	return v.use(ctx, key, group, func(stored string) (bool, error) { return v.groups.CreateConsumer(ctx, key, stored, consumer) })
}

func (v view) DeleteConsumer(ctx context.Context, key, group, consumer string) (int, error) {
	return v.use(ctx, key, group, func(stored string) (int, error) { return v.groups.DeleteConsumer(ctx, key, stored, consumer) })
}

func (v view) ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) ([]message.Delivery, error) {
	return v.use(ctx, key, group, func(stored string) ([]message.Delivery, error) {
		return v.groups.ReadPending(ctx, key, stored, consumer, after, count, maxBytes)
	})
}

func (v view) Pending(ctx context.Context, key, group string) (message.PendingSummary, error) {
	return v.use(ctx, key, group, func(stored string) (message.PendingSummary, error) { return v.groups.Pending(ctx, key, stored) })
}

func (v view) PendingRange(ctx context.Context, key, group string, f message.PendingFilter) ([]message.Pending, error) {
	return v.use(ctx, key, group, func(stored string) ([]message.Pending, error) { return v.groups.PendingRange(ctx, key, stored, f) })
}

func (v view) ClaimPending(ctx context.Context, c message.PendingClaim, ids []int64) ([]message.Message, error) {
	return v.use(ctx, c.Key, c.Group, func(stored string) ([]message.Message, error) {
		c.Group = stored
		return v.groups.ClaimPending(ctx, c, ids)
	})
}

func (v view) AutoClaim(ctx context.Context, c message.PendingClaim, from int64, count int) (claimed []message.Message, gone []int64, next int64, err error) {
	claimed, err = v.use(ctx, c.Key, c.Group, func(stored string) (claimed []message.Message, err error) {
		c.Group = stored
		claimed, gone, next, err = v.groups.AutoClaim(ctx, c, from, count)
		return claimed, err
	})
	return claimed, gone, next, err
}

func (v view) Consumers(ctx context.Context, key, group string) ([]message.Consumer, error) {
	return v.use(ctx, key, group, func(stored string) ([]message.Consumer, error) { return v.groups.Consumers(ctx, key, stored) })
}
