package wake

import (
	"context"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/timed"
)

// callTimeouts is the time limit for one step of a wake-up, in multiples of store_timeout. A
// wake-up as a whole has no limit, because a room that is too large for it would fail forever.
const callTimeouts = 10

func (s *Service) withCallTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, callTimeouts*s.cfg.StoreTimeout)
}

// timedStore limits the time of each call that the package makes.
type timedStore struct {
	store.Items
	messages Store
	timeout  time.Duration
}

func newTimedStore(s Store, timeout time.Duration) Store {
	return timedStore{timed.Items(s, timeout), s, timeout}
}

func (s timedStore) Range(ctx context.Context, key string, from, to int64, reverse bool, limit, maxBytes int) ([]message.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.messages.Range(ctx, key, from, to, reverse, limit, maxBytes)
}
