package positions

import (
	"context"
	"fmt"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// This file reads the positions for a page of wake-ups or notifications in one round trip. Call
// Sync first, so that the results include the positions that wait to be written. In an inbox, a
// delivery prevents no wake-up, so the position of a device counts as 0 here.

// UserPosition is the highest of a user's positions in a key: those of the devices, and the read
// marker. An empty User stands for all tokens without a user together.
type UserPosition struct {
	User string
	ID   int64 // 0 if the user has a device that has not acknowledged anything
}

// A UserQuery asks for the users among at most Limit positions of a key.
type UserQuery struct {
	Key   string
	From  string // UserPage.Next of the previous page, or empty
	Limit int
}

// A UserPage has users who have positions in a key. A user is in several pages only if that user's
// positions fill a whole page.
type UserPage struct {
	Users []UserPosition
	Next  string // empty on the last page
}

// pageItems returns the store with a timeout that is enough for large reads.
func (s *Service) pageItems() store.Items { return timed.Items(s.cfg.Store, 4*s.cfg.StoreTimeout) }

// Users returns a page for each query.
func (s *Service) Users(ctx context.Context, queries []UserQuery) ([]UserPage, error) {
	spans := make([]store.Span, len(queries))
	for i, q := range queries {
		spans[i] = store.Span{Set: keySet(q.Key), From: q.From, Limit: q.Limit}
	}
	found, err := s.pageItems().ReadItems(ctx, spans)
	if err != nil {
		return nil, fmt.Errorf("read positions: %w", err)
	}
	pages := make([]UserPage, len(queries))
	for i, items := range found {
		p := &pages[i]
		s.discountDeliveries(queries[i].Key, items)
		p.Users = appendHighest(nil, items)
		switch last := len(p.Users) - 1; {
		case len(items) < queries[i].Limit:
		case last > 0: // The last user may have further positions.
			p.Next, _ = ownerRange(message.Holder{User: p.Users[last].User})
			p.Users = p.Users[:last]
		default:
			p.Next = store.NameAfter(items[len(items)-1].Name)
		}
	}
	return pages, nil
}

// discountDeliveries sets the positions of the devices among items to 0 if key is an inbox.
func (s *Service) discountDeliveries(key string, items []store.Item) {
	if !s.cfg.isInbox(key) {
		return
	}
	for i := range items {
		if h, _ := parseName(items[i].Name); !h.IsReadMarker() {
			items[i].Version = 0
		}
	}
}

func appendHighest(users []UserPosition, items []store.Item) []UserPosition {
	for i := range items {
		switch h, ok := parseName(items[i].Name); {
		case !ok:
		case len(users) > 0 && users[len(users)-1].User == h.User:
			last := &users[len(users)-1]
			last.ID = max(last.ID, items[i].Version)
		default:
			users = append(users, UserPosition{h.User, items[i].Version})
		}
	}
	return users
}

// An Owner is a user or a token in a key.
type Owner struct {
	Key    string
	Holder message.Holder
}

// None is the highest position of an owner who has no position.
const None = -1

// HighestOf returns the highest position of each owner, or None.
func (s *Service) HighestOf(ctx context.Context, owners []Owner) ([]int64, error) {
	spans := make([]store.Span, len(owners))
	for i, o := range owners {
		spans[i].Set = keySet(o.Key)
		spans[i].From, spans[i].To = ownerRange(o.Holder)
	}
	found, err := s.pageItems().ReadItems(ctx, spans)
	if err != nil {
		return nil, fmt.Errorf("read positions: %w", err)
	}
	highest := slices.Repeat([]int64{None}, len(owners))
	for i, items := range found {
		s.discountDeliveries(owners[i].Key, items)
		for _, it := range items {
			highest[i] = max(highest[i], it.Version)
		}
	}
	return highest, nil
}
