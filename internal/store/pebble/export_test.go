package pebble

import "context"

// IsIdle reports whether the store is neither flushing nor compacting.
func (s *Store) IsIdle(ctx context.Context) (isIdle bool) {
	err := s.db.withInstance(ctx, func(in *instance) error {
		m := in.db.Metrics()
		isIdle = m.Flush.NumInProgress == 0 && m.Compact.NumInProgress == 0
		return nil
	})
	return err == nil && isIdle
}
