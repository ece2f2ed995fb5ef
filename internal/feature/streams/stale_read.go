package streams

// After a failover of the store, the old master can still answer reads for a moment. ErrOffset and
// ErrNotFound make a reader give up, and ErrNotFound also ends the checks of a stream. So a durable
// read, which the old master cannot complete, must confirm that the data is missing.

import (
	"context"
	"fmt"
	"math"

	"gopush/internal/store"
)

var errStaleRead = fmt.Errorf("%w: a server with outdated data has answered", store.ErrUnavailable)

// confirmMissing returns nil if the key certainly has no chunk with the given ID, which an earlier
// read has not found.
func (s *Service) confirmMissing(ctx context.Context, key string, id int64) error {
	durable, ok := s.cfg.Store.(store.DurableReader)
	if !ok || id <= 0 {
		return nil
	}
	found, err := durable.RangeDurable(ctx, key, id, 1)
	if len(found) > 0 && found[0].ID == id && !found[0].IsControl() {
		return errStaleRead
	}
	return err
}

// newestConfirmed returns the record in the newest message of key. Unlike newest, it fails with
// ErrNotFound only if the key certainly has no message.
func (s *Service) newestConfirmed(ctx context.Context, key string) (r record, id int64, err error) {
	r, id, err = s.newest(ctx, key, math.MaxInt64)
	durable, ok := s.cfg.Store.(store.DurableReader)
	if !ok || err != ErrNotFound {
		return r, id, err
	}
	switch found, err := durable.RangeDurable(ctx, key, 0, 1); {
	case err != nil:
		return r, 0, err
	case len(found) == 0:
		return r, 0, ErrNotFound
	}
	// The stream may simply have been created between the two reads.
	if r, id, err = s.newest(ctx, key, math.MaxInt64); err == ErrNotFound {
		err = errStaleRead
	}
	return r, id, err
}
