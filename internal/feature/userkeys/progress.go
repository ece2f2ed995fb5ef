package userkeys

import (
	"context"
	"encoding/json"

	"gopush/internal/store"
)

// The scan and the sweep keep their progress as JSON, so that another leader can continue.
const (
	progressSet = "keys:progress"
	scanName    = "scan"
	sweepName   = "sweep"
)

// readProgress decodes the named item into progress. It returns the item, or nil if there is none.
func (x *Index) readProgress(ctx context.Context, name string, progress any) (*store.Item, error) {
	found, err := x.items.GetItems(ctx, progressSet, []string{name})
	if err != nil || found[0] == nil {
		return nil, err
	}
	_ = json.Unmarshal(found[0].Value, progress) // Without a valid value, the work begins again.
	return found[0], nil
}

// saveProgress also works in a full store, because erasures and deletions depend on it.
func (x *Index) saveProgress(ctx context.Context, name string, version int64, progress any) error {
	value, err := json.Marshal(progress)
	if err != nil {
		return err
	}
	return x.items.PutItems(store.WithReserve(ctx), []store.Item{{Set: progressSet, Name: name, Version: version, Value: value}})
}
