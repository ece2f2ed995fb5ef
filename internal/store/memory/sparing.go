package memory

import (
	"cmp"
	"math"
	"slices"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// Sparing implements store.Backend.
func (s *Store) Sparing() *store.Sparing { return &s.sparing }

// enforceLimit removes the messages of r that exceed the limit after the append of e, unless they
// are spared; see store.Sparing.
func (s *Store) enforceLimit(r *record, e *store.Entry, now time.Time) {
	limit, spared := e.Limit(s.cfg.MaxStoredPerKey), 0
	if higher := s.sparing.LimitOf(e); higher > 0 && len(r.groups) > 0 && len(r.messages) > limit {
		if backlog := min(r.countBacklog(), higher); backlog > limit {
			limit, spared = backlog, backlog
		}
	}
	s.sparing.Note(r.key, spared)
	if limit > 0 {
		r.limitTo(limit, now)
	}
}

// countBacklog returns the number of messages from the first one that a shared group has not
// acknowledged. The key must have a message.
func (r *record) countBacklog() int {
	if !store.ReadsGroups(int64(len(r.groups)), r.added) {
		return len(r.messages)
	}
	acknowledged := int64(math.MaxInt64)
	for name, g := range r.groups {
		if !store.IsSharedGroup(name) {
			continue
		}
		acknowledged = min(acknowledged, g.position.Last)
		i, _ := slices.BinarySearchFunc(g.pending, r.messages[0].ID, func(p message.Pending, id int64) int { return cmp.Compare(p.ID, id) })
		if i < len(g.pending) {
			acknowledged = min(acknowledged, g.pending[i].ID-1)
		}
	}
	if acknowledged >= r.last {
		return 0
	}
	return len(r.messages) - r.search(acknowledged+1)
}
