package pebble

import "gopush/internal/store"

// Sparing implements store.Backend.
func (s *messageStore) Sparing() *store.Sparing { return &s.sparing }

// makeRoom removes messages of r's key until e fits within the limits, except for those that are
// spared; see store.Sparing.
func (s *messageStore) makeRoom(c *commit, r *record, e *store.Entry) error {
	limit, hasSpared := int64(e.Limit(int(s.maxStored.Load()))), false
	if higher := s.sparing.LimitOf(e); higher > 0 && r.groups > 0 && r.count >= limit {
		acknowledged, err := c.acknowledgedUpTo(r)
		if err != nil {
			return err
		}
		if err := c.enforceLimit(r, limit, acknowledged); err != nil {
			return err
		}
		hasSpared = r.count >= limit && r.first > acknowledged
		limit = int64(higher)
	}
	if err := c.enforceLimit(r, messageLimit(limit, int64(e.Trim.Keep)), never); err != nil {
		return err
	}

	length := 0
	if hasSpared {
		length = int(r.count) + 1
	}
	s.sparing.Note(e.Key, length)
	return nil
}

// acknowledgedUpTo returns an ID up to which all shared groups have acknowledged the messages of
// r's key. It ignores the changes of this commit, whose callers have no answer yet.
func (c *commit) acknowledgedUpTo(r *record) (int64, error) {
	if id, isKnown := c.acknowledged[r.key]; isKnown || !store.ReadsGroups(r.groups, r.added) {
		return id, nil
	}
	prefix := appendKeyed(nil, groupPrefix, r.key)
	iter, err := newPrefixIter(c.in.db, prefix)
	if err != nil {
		return 0, err
	}
	defer iter.Close()

	id := int64(never)
	for ok := iter.First(); ok; ok = iter.Next() {
		g := group{key: r.key, name: string(iter.Key()[len(prefix):])}
		if !store.IsSharedGroup(g.name) {
			continue
		}
		value, err := iter.ValueAndErr()
		if err != nil {
			return 0, err
		}
		if err := g.decode(value); err != nil {
			return 0, err
		}
		id = min(id, g.last)
		err = g.scanPending(c.in.db, r.first, id, func(pending int64, _ pendingEntry, _ []byte) bool {
			id = pending - 1
			return false
		})
		if err != nil {
			return 0, err
		}
	}

	if c.acknowledged == nil {
		c.acknowledged = map[string]int64{}
	}
	c.acknowledged[r.key] = id
	return id, iter.Error()
}
