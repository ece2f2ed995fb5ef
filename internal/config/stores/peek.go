package stores

import (
	"context"

	"gopush/internal/access/readers"
	"gopush/internal/config"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
)

// CheckWasOpen predicts the result of readers.CheckWasOpen for the configured store. It changes no
// data. For a store with a server, call Probe first.
func CheckWasOpen(ctx context.Context, cfg *config.Config) error {
	return readers.PredictWasOpen(func(set string) (items []store.Item, err error) {
		if server := NewDriver(cfg, Env{}).Server; server != nil {
			_, items, err = server.peekItems(ctx, set)
		} else if cfg.Store == "pebble" {
			items, err = pebble.PeekItems(pebble.Config{Dir: cfg.Data}, set)
		}
		return items, err
	})
}
