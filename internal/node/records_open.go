package node

import (
	"context"
	"fmt"

	"gopush/internal/gateway"
	"gopush/internal/message"
	"gopush/internal/records"
)

// openOnes collects the open connections that subscribe to a key. It fetches them in pages, newest
// first, because a key may have very many subscribers.
type openOnes struct {
	key        string
	of         map[uint64]*records.Record // by Record.Connection
	after      gateway.Place
	parts      int
	isComplete bool // all connections were found, or the search hit mostParts
	isLarge    bool // the search hit mostParts
}

// mostParts is the maximum number of pages, each of gateway.MaxFound connections.
const mostParts = 20

func (o *openOnes) findMore(ctx context.Context, g *gateway.Gateway) error {
	found, err := g.Find(ctx, gateway.Search{Key: o.key, Newest: true, Limit: gateway.MaxFound, After: o.after})
	if err != nil {
		return fmt.Errorf("%w: %w", message.ErrUnavailable, err)
	}
	for i := range found {
		if r := &found[i].Record; r.Connection != 0 {
			o.of[r.Connection] = r
		}
	}
	if o.parts++; len(found) < gateway.MaxFound {
		o.isComplete = true
		return nil
	}
	o.after = found[len(found)-1].Place
	o.isLarge = o.parts == mostParts
	o.isComplete = o.isLarge
	return nil
}

// lacks reports whether r belongs to a connection that may be open but has not been found.
func (o *openOnes) lacks(r *records.Record) bool {
	return o.of[r.Connection] == nil && r.Connection != 0 && r.Refused == 0 && !r.Perhaps && r.Ended.IsZero() && r.GoneBy.IsZero()
}
