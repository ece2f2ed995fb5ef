package redis

import "cmp"

// Space returns the free memory and the memory limit of the fullest master, as of the last INFO.
// The limit is maxmemory, or without one the memory of the server's machine. Both results are 0 if
// no master has told its limit. Space does not ask Redis.
func (s *Store) Space() (free, capacity int64) { return s.seen().fullest() }

func (m masters) fullest() (free, capacity int64) {
	least := 2.0 // the smallest share of free memory so far
	for _, state := range m {
		limit := cmp.Or(state.limit, state.machine)
		if limit <= 0 {
			continue
		}
		left := max(limit-state.used, 0)
		if share := float64(left) / float64(limit); share < least {
			least, free, capacity = share, left, limit
		}
	}
	return free, capacity
}
