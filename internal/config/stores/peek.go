package stores

import (
	"context"
	"errors"
	"fmt"

	"gopush/internal/access/readers"
	"gopush/internal/config"
	"gopush/internal/store"
	"gopush/internal/store/pebble"
)

// ErrNotExamined means that an embedded store exists, but cannot be opened, usually because its
// node is running.
var ErrNotExamined = errors.New("not examined")

// PeekReaders returns the access settings with which the configured store was last served, or the
// zero value. It changes no data. For a store with a server, call Probe first.
func PeekReaders(ctx context.Context, cfg *config.Config) (readers.Settings, error) {
	return readers.Peek(func(set string) (items []store.Item, err error) {
		if server := NewDriver(cfg, Env{}).Server; server != nil {
			_, items, err = server.peekItems(ctx, set)
			return items, err
		}
		if cfg.Store != "pebble" {
			return nil, nil
		}
		if items, err = pebble.PeekItems(pebble.Config{Dir: cfg.Data}, set); err != nil {
			return nil, fmt.Errorf("%w: %v", ErrNotExamined, err)
		}
		return items, nil
	})
}
