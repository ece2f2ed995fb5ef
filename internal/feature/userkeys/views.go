package userkeys

import (
	"context"
	"errors"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Items returns a view of s whose PutItems enters the key of each item first. The function keyOf
// returns that key, or "".
func (x *Index) Items(s store.Items, keyOf func(*store.Item) string) store.Items {
	return itemView{s, x, keyOf}
}

type itemView struct {
	store.Items
	index *Index
	keyOf func(*store.Item) string
}

func (v itemView) PutItems(ctx context.Context, items []store.Item) error {
	var keys []string
	for i := range items {
		if key := v.keyOf(&items[i]); key != "" {
			keys = append(keys, key)
		}
	}
	return v.index.Write(ctx, keys, func() error { return v.Items.PutItems(ctx, items) })
}

// Tokens returns a view of the store that enters a key before its token.
func (x *Index) Tokens() store.Tokens { return tokenView{x.cfg.Store, x} }

type tokenView struct {
	store.Tokens
	index *Index
}

func (v tokenView) PutToken(ctx context.Context, key string, hash [32]byte, lifetime time.Duration, expires time.Time) error {
	return v.index.Write(ctx, []string{key}, func() error { return v.Tokens.PutToken(ctx, key, hash, lifetime, expires) })
}

// Groups returns a view of the store that enters a key before its consumer group.
func (x *Index) Groups() store.Groups { return groupView{x.cfg.Store, x} }

type groupView struct {
	store.Groups
	index *Index
}

func (v groupView) CreateGroup(ctx context.Context, key, group string, last int64, create bool) error {
	createGroup := func() error { return v.Groups.CreateGroup(ctx, key, group, last, create) }
	if indexedOwner(v.index.cfg.Access(), key) == "" {
		return createGroup()
	}
	// A request that will fail must not make an entry. No client would be charged for that entry,
	// and a full store would refuse it, although the client only wants to use its existing group.
	groups, err := v.GroupsOf(ctx, key)
	if len(groups) > 0 || errors.Is(err, message.ErrNoKey) && !create {
		return createGroup()
	}
	return v.index.Write(ctx, []string{key}, createGroup)
}
