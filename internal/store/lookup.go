package store

import (
	"context"
	"slices"
)

// An ItemName identifies an item.
type ItemName struct{ Set, Name string }

// LookUp is like [Items.GetItems] for items of any sets. It makes at most one call.
func LookUp(ctx context.Context, s Items, names []ItemName) ([]*Item, error) {
	if len(names) == 0 {
		return nil, nil
	}
	if !slices.ContainsFunc(names, func(n ItemName) bool { return n.Set != names[0].Set }) {
		inSet := make([]string, len(names))
		for i, n := range names {
			inSet[i] = n.Name
		}
		return s.GetItems(ctx, names[0].Set, inSet)
	}
	spans := make([]Span, len(names))
	for i, n := range names {
		spans[i] = SpanOf(n.Set, n.Name)
	}
	lists, err := s.ReadItems(ctx, spans)
	if err != nil {
		return nil, err
	}
	found := make([]*Item, len(names))
	for i, list := range lists {
		if len(list) > 0 {
			found[i] = &list[0]
		}
	}
	return found, nil
}
