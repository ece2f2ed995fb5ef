package positions

import (
	"context"
	"fmt"

	"gopush/internal/message"
	"gopush/internal/store"
)

// MaxPageSize is the maximum number of receipts in a Page.
const MaxPageSize = 1000

// Query selects receipts of a key.
type Query struct {
	Key   string
	User  string // if set, only this user's receipts are selected
	Token uint64 // if set and User is not, only the receipts of the token with this tag are selected
	After string // Page.Next of the previous page, or empty
	Limit int    // 0 means MaxPageSize
}

// Page is a part of the receipts of a key. The receipts of one user or token follow each other,
// beginning with the read marker.
type Page struct {
	Receipts []Receipt
	Next     string // arbitrary bytes; empty on the last page
}

// IsCursor reports whether text can be the value of Page.Next.
func IsCursor(text string) bool {
	_, ok := parseName(text)
	return ok
}

// List returns a page of receipts. It first asks all nodes to write their queued positions.
func (s *Service) List(ctx context.Context, q Query) (Page, error) {
	// Ignore the error: if the store is full, listing the stored positions is still useful.
	_ = s.Sync(ctx)
	from, to := "", ""
	if q.User != "" || q.Token != 0 {
		from, to = ownerRange(message.Holder{User: q.User, Token: q.Token})
	}
	if q.After != "" {
		from = max(from, store.NameAfter(q.After))
	}
	if q.Limit <= 0 || q.Limit > MaxPageSize {
		q.Limit = MaxPageSize
	}
	items, err := s.cfg.Store.ListItems(ctx, keySet(q.Key), from, to, q.Limit+1)
	if err != nil {
		return Page{}, fmt.Errorf("list receipts: %w", err)
	}
	var page Page
	if len(items) > q.Limit {
		items, page.Next = items[:q.Limit], items[q.Limit-1].Name
	}
	for i := range items {
		if h, ok := parseName(items[i].Name); ok {
			page.Receipts = append(page.Receipts, newReceipt(h, recordOf(&items[i]).position, nil))
		}
	}
	return page, nil
}

// scan calls visit for each page of the items of key.
func (s *Service) scan(ctx context.Context, key string, visit func([]store.Item) error) error {
	for from := ""; ; {
		items, err := s.cfg.Store.ListItems(ctx, keySet(key), from, "", batchSize)
		if err == nil {
			err = visit(items)
		}
		if err != nil || len(items) < batchSize {
			return err
		}
		from = store.NameAfter(items[len(items)-1].Name)
	}
}

// Forget deletes the marks and the stored positions of user in key, or all those in key if user is
// empty. It returns the number of positions. Unlike Remove, it does not keep the nodes from writing
// them again.
func (s *Service) Forget(ctx context.Context, key, user string) (int, error) {
	return store.RemoveDurably(ctx, s.cfg.Store, keySet(key), func() (int, error) {
		if user != "" {
			return s.registry.forgetUser(ctx, key, user)
		}
		return s.forgetKey(ctx, key)
	})
}

// forgetKey removes all marks and positions in key, and returns the number of positions.
func (s *Service) forgetKey(ctx context.Context, key string) (removed int, err error) {
	if err := s.registry.forgetMarks(ctx, key, "", true); err != nil {
		return 0, err
	}
	err = s.scan(ctx, key, func(items []store.Item) error {
		holders := make([]message.Holder, 0, len(items))
		for i := range items {
			if h, ok := parseName(items[i].Name); ok {
				holders = append(holders, h)
			}
		}
		removed += len(holders)
		return s.registry.remove(ctx, key, holders)
	})
	return removed, err
}
