package redis

import "cmp"

// Space returns the free memory and the memory limit of the fullest master in bytes, as of the last
// INFO. The limit is maxmemory or, if that is not set, the memory of the server's machine. Both
// results are 0 if no master has reported a limit. Space does not call Redis.
func (s *Store) Space() (free, capacity int64) { return s.loadMasters().spaceOfFullest() }

func (m masterStates) spaceOfFullest() (free, capacity int64) {
	minShare := 2.0 // the smallest share of free memory so far
	for _, state := range m {
		limit := cmp.Or(state.maxMemory, state.systemMemory)
		if limit <= 0 {
			continue
		}
		left := max(limit-state.usedMemory, 0)
		if share := float64(left) / float64(limit); share < minShare {
			minShare, free, capacity = share, left, limit
		}
	}
	return free, capacity
}
