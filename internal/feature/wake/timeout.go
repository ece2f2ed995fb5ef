package wake

import (
	"context"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// callTimeouts is the time limit for one step of a wake-up, in multiples of store_timeout. A
// wake-up as a whole has no limit, because a room that is too large for it would fail forever.
const callTimeouts = 10

func (s *Service) withCallTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, callTimeouts*s.cfg.StoreTimeout)
}

// timedStore limits the time of each call that the package makes.
type timedStore struct {
	Store
	timeout time.Duration
}

func newTimedStore(s Store, timeout time.Duration) Store { return timedStore{s, timeout} }

func (s timedStore) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.Range(ctx, key, from, to, reverse, limit, maxBytes)
}

func (s timedStore) GetItems(ctx context.Context, set string, names []string) ([]*store.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.GetItems(ctx, set, names)
}

func (s timedStore) ListItems(ctx context.Context, set, from, to string, limit int) ([]store.Item, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.ListItems(ctx, set, from, to, limit)
}

func (s timedStore) PutItems(ctx context.Context, items []store.Item) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.PutItems(ctx, items)
}

func (s timedStore) DeleteItems(ctx context.Context, items []store.Item) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.Store.DeleteItems(ctx, items)
}
