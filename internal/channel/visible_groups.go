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

// filter returns the part of a delivery that the client gets. The arguments "found" and "err" are
// the results of the store. It acknowledges the control messages, because the client cannot.
func (g visibleGroups) filter(ctx context.Context, key, group string, found []message.Message, err error) ([]message.Message, error) {
	if err != nil || !hasStream(found) {
		return found, err
	}
	found, err = g.hub.visible(ctx, key, found)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return found, message.ErrNoKey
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
	return withoutControl(found), nil
}

func (g visibleGroups) ReadGroup(ctx context.Context, r message.GroupRead) ([]message.Message, error) {
	for {
		delivered, err := g.Groups.ReadGroup(ctx, r)
		found, err := g.filter(ctx, r.Key, r.Group, delivered, err)

		// The client would take an empty result for the end, so read on after control messages.
		hasOnlyControl := len(delivered) > 0 && len(found) == 0
		if err != nil || !hasOnlyControl {
			return found, err
		}
	}
}

func (g visibleGroups) ReadPending(ctx context.Context, key, group, consumer string, after int64, count, maxBytes int) ([]message.Delivery, error) {
	pending, err := g.Groups.ReadPending(ctx, key, group, consumer, after, count, maxBytes)
	var ofStream []message.Message
	for i := range pending {
		if d := &pending[i]; isOfStream(d.Message) {
			ofStream = append(ofStream, d.Message)
			d.Missing = d.IsControl() // To the client, a control message looks like a deleted one.
		}
	}

	// Only the checks and acknowledgments of filter are needed, because every entry is returned.
	if _, err = g.filter(ctx, key, group, ofStream, err); err != nil {
		return nil, err
	}
	return pending, nil
}

func (g visibleGroups) ClaimPending(ctx context.Context, c message.PendingClaim, ids []int64) ([]message.Message, error) {
	claimed, err := g.Groups.ClaimPending(ctx, c, ids)
	return g.filter(ctx, c.Key, c.Group, claimed, err)
}

func (g visibleGroups) AutoClaim(ctx context.Context, c message.PendingClaim, from int64, count int) (claimed []message.Message, gone []int64, next int64, err error) {
	claimed, gone, next, err = g.Groups.AutoClaim(ctx, c, from, count)
	claimed, err = g.filter(ctx, c.Key, c.Group, claimed, err)
	return claimed, gone, next, err
}

// Batcher returns a batcher whose results are like those of Range and Groups, or nil if the store
// is not shared. In its results, Prev may name a replaced message.
func (h *Hub) Batcher() store.MessageBatcher {
	if h.shared != nil {
		return visibleBatcher{h.shared, visibleGroups{h.shared, h}}
	}
	return nil
}

type visibleBatcher struct {
	store  store.MessageBatcher
	groups visibleGroups
}

func (b visibleBatcher) RangeBatch(ctx context.Context, queries []message.RangeQuery) ([]message.Excerpt, error) {
	excerpts, err := b.store.RangeBatch(ctx, queries)
	if err != nil {
		return nil, err
	}
	for i := range excerpts {
		found, err := b.groups.hub.visible(ctx, queries[i].Key, excerpts[i].Messages)
		if err != nil {
			return nil, err
		}
		excerpts[i].Messages = withoutControl(found)
	}
	return excerpts, nil
}

func (b visibleBatcher) ReadGroupBatch(ctx context.Context, reads []message.GroupRead) []message.GroupResult {
	results := b.store.ReadGroupBatch(ctx, reads)
	for i := range results {
		if r := &results[i]; len(r.Messages) > 0 {
			r.Messages, r.Err = b.groups.filter(ctx, reads[i].Key, reads[i].Group, r.Messages, r.Err)
			// If only control messages were delivered, the caller must read this key again.
			r.NeedsSingleRead = r.Err == nil && len(r.Messages) == 0
		}
	}
	return results
}
