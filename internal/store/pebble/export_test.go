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

// BlockReads returns how many blocks of tables have been read, from the cache or from the disk.
func (s *Store) BlockReads() int64 {
	cache := s.db.current.Load().db.Metrics().BlockCache
	return cache.Hits + cache.Misses
}

// CountPendingEntries returns the number of pending entries of all groups, including deleted
// groups.
func (s *Store) CountPendingEntries() (n int, err error) {
	iter, err := newPrefixIter(s.db.current.Load().db, []byte{pendingPrefix})
	if err != nil {
		return 0, err
	}
	for ok := iter.First(); ok; ok = iter.Next() {
		n++
	}
	return n, iter.Close()
}
