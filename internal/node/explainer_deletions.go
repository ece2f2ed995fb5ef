package node

import (
	"context"

	"gopush/internal/admin/why"
	"gopush/internal/message"
)

// deletionsOf returns the deletions of a key's messages, newest first. It ignores nodes that do not
// answer, because the query for records already reports them.
func (e *explainer) deletionsOf(ctx context.Context, key string) (all []why.Deletion, err error) {
	found, _, err := e.deleted.deletions(ctx, key)
	for i := range found {
		entry := &found[i]
		if result := string(entry.Result); result == "0" || result == `{"deleted":0}` {
			continue
		}
		d := why.Deletion{Time: entry.Time, By: entry.By}
		for _, text := range entry.Messages {
			if id, err := message.ParseID(text); err == nil {
				d.IDs = append(d.IDs, id)
			}
		}
		all = append(all, d)
	}
	return all, err
}
