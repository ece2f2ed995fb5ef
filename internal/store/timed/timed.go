// Package timed gives calls of a store their timeouts. Work that has one deadline for several calls
// uses context.WithTimeout instead.
package timed

import (
	"context"
	"time"

	"gopush/internal/store"
)

// Items returns a view of s in which each call has the given timeout. The view implements none of
// the optional interfaces of package store.
func Items(s store.Items, timeout time.Duration) store.Items { return timedItems{s, timeout} }

type timedItems struct {
	store   store.Items
	timeout time.Duration
}

func (t timedItems) PutItems(ctx context.Context, items []store.Item) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.store.PutItems(ctx, items)
}

func (t timedItems) CreateItem(ctx context.Context, item store.Item) (store.Item, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.store.CreateItem(ctx, item)
}

func (t timedItems) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.store.GetItems(ctx, set, names)
}

func (t timedItems) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.store.ListItems(ctx, set, from, to, limit)
}

func (t timedItems) ReadItems(ctx context.Context, spans []store.Span) ([][]store.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.store.ReadItems(ctx, spans)
}

func (t timedItems) DeleteItems(ctx context.Context, items []store.Item) error {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.store.DeleteItems(ctx, items)
}

func (t timedItems) CountItems(ctx context.Context, set string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	return t.store.CountItems(ctx, set)
}
