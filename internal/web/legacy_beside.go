package web

import (
	"cmp"
	"context"
	"slices"

	"gopush/internal/message"
)

// Beside is message processes of gopush-cluster that run beside this node. What they have stored is found by the paths of gopush-cluster.
type Beside interface {
	// StoredBeside returns the messages of key after a mid, oldest first. Some may be copies of this node's, with the same mids.
	StoredBeside(ctx context.Context, key string, after int64) ([]message.Message, error)
	// Seen converts mid, the ID with which a client received a message, to the ID under which the
	// message is stored.
	Seen(mid int64) int64
	// RemoveBeside removes what is stored for key.
	RemoveBeside(ctx context.Context, key string) error
}

// withBeside returns a page of messages, all that there are from the mid from up to its last one, with those of beside in the same range. An empty page is
// the end: then the range ends with to.
func withBeside(page, beside []message.Message, from, to int64) []message.Message {
	if len(beside) == 0 {
		return page
	}
	if len(page) > 0 {
		to = page[len(page)-1].Mid
	}
	all := slices.Clone(page)
	for _, m := range beside {
		if m.Mid >= from && m.Mid <= to {
			all = append(all, m)
		}
	}
	slices.SortStableFunc(all, func(a, b message.Message) int { return cmp.Compare(a.Mid, b.Mid) })
	return slices.CompactFunc(all, func(a, b message.Message) bool { return a.Mid == b.Mid })
}
