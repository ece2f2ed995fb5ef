package positions

import (
	"context"
	"time"

	"gopush/internal/store"
)

// prefixSet has an item for each app with temporary devices. Its value is the prefix of the app's
// keys, and its version is the time in Unix milliseconds at which a node noticed a change, or 0.
const prefixSet = "receipts:prefixes"

// prefixChanged returns when the app of key last got another prefix. Older devices have left their
// positions and their missed messages under other keys.
func (s *Service) prefixChanged(ctx context.Context, key string) (time.Time, error) {
	if s.cfg.AppOf == nil {
		return time.Time{}, nil
	}
	app, prefix := s.cfg.AppOf(key)
	cached, _ := s.prefixes.Load(app)
	item, ok := cached.(store.Item)
	var err error
	if !ok || string(item.Value) != prefix {
		item, _, err = s.cfg.Store.CreateItem(ctx, store.Item{Set: prefixSet, Name: app, Value: []byte(prefix)})
		if err == nil && string(item.Value) != prefix {
			item.Value, item.Version = []byte(prefix), s.cfg.Now().UnixMilli()
			err = s.cfg.Store.PutItems(ctx, []store.Item{item})
		}
		if err == nil {
			s.prefixes.Store(app, item)
		}
	}
	return time.UnixMilli(item.Version), err
}
