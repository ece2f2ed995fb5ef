package channel

import (
	"context"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Groups returns the consumer groups g as clients see them. They deliver no control messages, and
// fail with message.ErrNoKey instead of delivering from a stream that is deleted or has expired.
func (h *Hub) Groups(g store.Groups) store.Groups { return visibleGroups{g, h} }

type visibleGroups struct {
	store.Groups
	hub *Hub
}

// filter returns the part of a delivery that the client gets. It acknowledges the control messages,
// because the client cannot.
func (g visibleGroups) filter(ctx context.Context, key, group string, found []message.Message, err error) ([]message.Message, error) {
	if err != nil || !hasStream(found) {
		return found, err
	}
	if found, err = g.hub.visible(ctx, key, found, nil); err == nil && len(found) == 0 {
		err = message.ErrNoKey
	}
	var control []int64
	for i := range found {
		if found[i].IsControl() {
			control = append(control, found[i].ID)
		}
	}
	if len(control) > 0 {
		// The client must get the other messages even if this fails.
		_, _ = g.Ack(ctx, key, group, control...)
	}
	return withoutControl(found), err
}

func (g visibleGroups) ReadGroup(ctx context.Context, r message.GroupRead) ([]message.Message, error) {
	for {
		delivered, err := g.Groups.ReadGroup(ctx, r)
		if found, err := g.filter(ctx, r.Key, r.Group, delivered, err); err != nil || len(found) > 0 || len(delivered) == 0 {
			return found, err
		}
	}
}

func (g visibleGroups) ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) ([]message.Delivery, error) {
	pending, err := g.Groups.ReadPending(ctx, key, group, consumer, after, count, maxBytes)
	var ofStream []message.Message
	for i := range pending {
		if d := &pending[i]; isOfStream(d.Message) {
			ofStream, d.Missing = append(ofStream, d.Message), d.IsControl()
		}
	}
	if _, err = g.filter(ctx, key, group, ofStream, err); err != nil {
		return nil, err
	}
	return pending, nil
}

func (g visibleGroups) Claim(ctx context.Context, c message.Claim, ids []int64) ([]message.Message, error) {
	claimed, err := g.Groups.Claim(ctx, c, ids)
	return g.filter(ctx, c.Key, c.Group, claimed, err)
}

func (g visibleGroups) AutoClaim(ctx context.Context, c message.Claim, from int64, count int) (claimed []message.Message, gone []int64, next int64, err error) {
	claimed, gone, next, err = g.Groups.AutoClaim(ctx, c, from, count)
	claimed, err = g.filter(ctx, c.Key, c.Group, claimed, err)
	return claimed, gone, next, err
}
