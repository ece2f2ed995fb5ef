package channel

import (
	"context"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// The control messages of a stream are not a part of its key's history. The reads in this file
// leave them out.

// withoutControl removes the control messages from the slice, and lets Prev of the others skip
// them.
func withoutControl(messages []message.Message) []message.Message {
	if !slices.ContainsFunc(messages, func(m message.Message) bool { return m.Meta.StreamKind() != message.NoStream }) {
		return messages
	}
	messages = slices.DeleteFunc(messages, func(m message.Message) bool { return m.IsControl() })
	for i := range messages {
		messages[i].Prev = messages[i].VisiblePrev()
	}
	return messages
}

// Range returns stored, unexpired messages of key, as Store.Range does, but no control messages.
func (h *Hub) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	for extra := 0; ; {
		found, err := h.cfg.Store.Range(ctx, key, from, to, reverse, limit+extra, maxBytes)
		read := len(found)
		if err != nil || read == 0 {
			return found, err
		}
		last := found[read-1].ID
		found = withoutControl(found)
		switch {
		case len(found) == 0 && reverse:
			to = last - 1
		case len(found) == 0:
			from = last + 1
		case limit > 0 && len(found) >= limit:
			return found[:limit], nil
		case limit > 0 && read == limit+extra:
			// Control messages have used up the limit. Callers take a short result for the end.
			extra = 2 * (read - len(found))
		default:
			return found, nil
		}
	}
}

// WithoutControl returns a batcher whose excerpts are like the results of Hub.Range.
func WithoutControl(b store.MessageBatcher) store.MessageBatcher { return visibleBatcher{b} }

type visibleBatcher struct{ store.MessageBatcher }

func (b visibleBatcher) RangeBatch(ctx context.Context, queries []message.RangeQuery) ([]message.Excerpt, error) {
	excerpts, err := b.MessageBatcher.RangeBatch(ctx, queries)
	for i := range excerpts {
		excerpts[i].Messages = withoutControl(excerpts[i].Messages)
	}
	return excerpts, err
}
