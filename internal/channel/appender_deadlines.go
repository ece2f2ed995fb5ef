package channel

import (
	"context"
	"fmt"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Deadlines keeps the deadlines by which messages must be acknowledged.
type Deadlines interface {
	// Delay returns the time until the deadline of p's message, or 0 if the message gets no
	// deadline. An error makes the push fail. Delay must not block.
	Delay(p *message.Push) (time.Duration, error)
	// SaveDeadlines stores deadlines durably. It may reorder the slice.
	SaveDeadlines(ctx context.Context, deadlines []message.Deadline) error
	// ToItems returns the items that SaveDeadlines would store, for a caller that stores them
	// itself.
	ToItems(deadlines []message.Deadline) []store.Item
}

// SetDeadlines makes the hub store deadlines in d. It must be called before the first push.
func (h *Hub) SetDeadlines(d Deadlines) { h.appender.deadlines = d }

// setDelay decides whether the message of p gets a deadline.
func (a *appender) setDelay(p *pendingPush) (err error) {
	if a.deadlines != nil && (p.isStored() || p.push.WakeAfter > 0) {
		p.wakeAfter, err = a.deadlines.Delay(p.push)
	}
	return err
}

// store stores the entries, their deadlines and the items of versions, and returns one result per
// entry. The messages are stored last or in the same write, so no crash leaves a message without
// the rest. A deadline or an item without a message is harmless.
func (a *appender) store(ctx context.Context, h *Hub, entries []store.Entry, deadlines []message.Deadline) []error {
	s := h.cfg.Store
	items, err := h.itemsOfVersions(ctx, entries)
	if err == nil && len(deadlines)+len(items) == 0 {
		return s.Append(ctx, entries)
	}
	if both, ok := s.(store.ItemAppender); ok && err == nil {
		if len(deadlines) > 0 {
			items = append(a.deadlines.ToItems(deadlines), items...)
		}
		return both.AppendWithItems(ctx, entries, items)
	}
	if err == nil {
		err = a.saveAhead(ctx, s, deadlines, items)
	}
	if err == nil {
		return s.Append(ctx, entries)
	}
	failed := map[string]bool{}
	for _, d := range deadlines {
		failed[d.Key] = true
	}
	for i := range entries {
		if needsItems(&entries[i]) {
			failed[entries[i].Key] = true
		}
	}
	return appendExcept(ctx, s, entries, failed, err)
}

// saveAhead stores what must precede an append. Its error wraps store.ErrUnavailable.
func (a *appender) saveAhead(ctx context.Context, s store.Store, deadlines []message.Deadline, items []store.Item) error {
	if len(deadlines) > 0 {
		if err := a.deadlines.SaveDeadlines(ctx, deadlines); err != nil {
			return fmt.Errorf("%w: the deadline for wake_after was not saved: %v", store.ErrUnavailable, err)
		}
	}
	if len(items) > 0 {
		if err := s.(store.Items).PutItems(ctx, items); err != nil {
			return fmt.Errorf("%w: the new version was not recorded: %v", store.ErrUnavailable, err)
		}
	}
	return nil
}

// appendExcept appends the entries whose keys are not in the set "failed". It returns a result for
// each entry, which is err for the entries that it has skipped.
func appendExcept(ctx context.Context, s store.Store, entries []store.Entry, failed map[string]bool, err error) []error {
	results := slices.Repeat([]error{err}, len(entries))
	others := slices.DeleteFunc(slices.Clone(entries), func(e store.Entry) bool { return failed[e.Key] })
	if len(others) == 0 {
		return results
	}
	stored, next := s.Append(ctx, others), 0
	for i := range entries {
		if failed[entries[i].Key] {
			continue
		}
		if results[i] = stored[next]; results[i] == nil {
			entries[i] = others[next]
		}
		next++
	}
	return results
}
