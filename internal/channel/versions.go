package channel

import (
	"context"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A message that a later version has replaced is deleted, but is no loss. Reads for clients
// therefore skip it in Prev. Appends and relays keep the true Prev: a relay that has missed such a
// message disconnects its subscribers, which then resume without a gap notice.

// Versions knows which messages were replaced or edited; see package feature/versions.
type Versions interface {
	// AppendItems appends the items that must be stored before the version m. It must not block.
	AppendItems(dst []store.Item, m *message.Message) []store.Item
	// SkipReplaced lowers the field Prev of the messages, which are those after the given ID.
	SkipReplaced(ctx context.Context, key string, found []message.Message, after int64) error
	IsReplaced(ctx context.Context, key string, id int64) (bool, error)
}

// SetVersions makes the hub work with v. It must be called before the hub is used, and the hub's
// store must implement store.Items.
func (h *Hub) SetVersions(v Versions) { h.versions = v }

// IsReplaced reports whether a later version has replaced the message with the given ID.
func (h *Hub) IsReplaced(ctx context.Context, key string, id int64) (bool, error) {
	if h.versions == nil {
		return false, nil
	}
	return h.versions.IsReplaced(ctx, key, id)
}

// visibleAfter is like visible for the messages that follow the given ID, oldest first. It calls
// the store again only if a message is missing.
func (h *Hub) visibleAfter(ctx context.Context, key string, after int64, found []message.Message, err error) ([]message.Message, error) {
	if after = max(after, 0); err == nil && h.versions != nil && message.HasGap(found, after) {
		// In a Redis Cluster, the failure of another shard must not affect a key without versions.
		if failure := h.versions.SkipReplaced(ctx, key, found, after); slices.ContainsFunc(found, isVersion) {
			err = failure
		}
	}
	return h.visible(ctx, key, found, err)
}

func isVersion(m message.Message) bool { return m.Meta.IsVersion() }

// isOvertaken reports whether the page p lacks the message "last", which should end the backlog,
// because that message has been replaced meanwhile. The page must then be read again with a later
// end, because the posted messages name the missing one in Prev.
func (h *Hub) isOvertaken(ctx context.Context, key string, last int64, p *Page) (bool, error) {
	if n := len(p.Messages); h.versions == nil || !p.Gap || last == 0 || n > 0 && p.Messages[n-1].ID == last {
		return false, nil
	}
	if info, err := h.reader.info(ctx, key); err != nil || info.Last <= last {
		return false, err
	}
	return h.IsReplaced(ctx, key, last)
}
