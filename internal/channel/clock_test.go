package channel_test

import (
	"context"
	"errors"
	"sync/atomic"

	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// limitFailingStore is a store that fails to save a new ID limit (the highest message ID that the
// node may assign) while its field "fail" is true.
type limitFailingStore struct {
	*memory.Store
	fail  atomic.Bool
	limit atomic.Int64
}

func (s *limitFailingStore) SetLimitIn(ctx context.Context, epoch int64, node string, limit int64) (store.Epoch, error) {
	if s.fail.Load() {
		return store.Epoch{}, errors.New("no")
	}
	s.limit.Store(limit)
	return s.Store.SetLimitIn(ctx, epoch, node, limit)
}
