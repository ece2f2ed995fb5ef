package store

import "context"

// A Span selects items of one set. Its fields are the arguments of [Items.ListItems].
type Span struct {
	Set, From, To string
	Limit         int
}

// SpanOf returns the span that contains only the named item.
func SpanOf(set, name string) Span {
	return Span{Set: set, From: name, To: NameAfter(name), Limit: 1}
}

// ListSpans implements [Items.ReadItems] for a store whose calls need no round trip.
func ListSpans(ctx context.Context, s Items, spans []Span) ([][]Item, error) {
	found := make([][]Item, len(spans))
	for i, span := range spans {
		items, err := s.ListItems(ctx, span.Set, span.From, span.To, span.Limit)
		if err != nil {
			return nil, err
		}
		found[i] = items
	}
	return found, nil
}
