package redis

import (
	"context"
	"errors"

	"gopush/internal/store"
)

var errNoItems = errors.Join(store.ErrUnavailable, errors.ErrUnsupported)

// PutItems implements store.Items.
func (s *Store) PutItems(context.Context, []store.Item) error { return errNoItems }

// CreateItem implements store.Items.
func (s *Store) CreateItem(context.Context, store.Item) (store.Item, bool, error) {
	return store.Item{}, false, errNoItems
}

// GetItems implements store.Items.
func (s *Store) GetItems(_ context.Context, _ string, names []string) ([]*store.Item, error) {
	return make([]*store.Item, len(names)), nil
}

// ListItems implements store.Items.
func (s *Store) ListItems(context.Context, string, string, string, int) ([]store.Item, error) {
	return nil, nil
}

// DeleteItems implements store.Items.
func (s *Store) DeleteItems(context.Context, []store.Item) error { return nil }

// CountItems implements store.Items.
func (s *Store) CountItems(context.Context, string) (int, error) { return 0, nil }
