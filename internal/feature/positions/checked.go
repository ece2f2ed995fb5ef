package positions

import (
	"cmp"
	"hash/maphash"
	"sync"
	"time"
)

// checkedSlots remembers which positions were found in the store within the last checkPeriod, so
// that their writes need no read first. Forgetting a position only costs such a read. It is safe
// for concurrent use.
//
// The set holds a fingerprint of each slot, in two maps: new fingerprints go into the current map,
// which replaces the previous one when it is full or a checkPeriod old. So the memory follows the
// number of active positions, and old fingerprints are dropped without a scan.
type checkedSlots struct {
	seed  maphash.Seed
	limit int // of the fingerprints in one map

	mu                sync.Mutex
	current, previous map[uint64]struct{}
	began             time.Time // when the current map was created
	// removals counts the removals of positions for each user and each key. The counts are part of
	// the fingerprints, so a removal makes the node check those positions again, although it does
	// not know their devices. Names share counters, which only causes extra checks.
	removals [4096]uint32
}

// memoryPerCheckedSlot is the memory that a node needs for each fingerprint that it may keep in one
// map. A fingerprint takes at most about 40 bytes, so both maps stay below 4 % of that memory.
const memoryPerCheckedSlot = 2048

func newCheckedSlots(nodeMemory int64) *checkedSlots {
	return &checkedSlots{seed: maphash.MakeSeed(), limit: int(cmp.Or(nodeMemory, 1<<30) / memoryPerCheckedSlot)}
}

// fingerprint returns the value that marks a slot as checked. That value changes once in each
// checkPeriod, which makes the mark expire. It changes at a different moment for each slot. The
// caller holds c.mu.
func (c *checkedSlots) fingerprint(at slot, now time.Time) uint64 {
	hash := maphash.Comparable(c.seed, at)
	period := (uint64(now.UnixNano()) + hash>>8) / uint64(checkPeriod)
	return hash + period + uint64(*c.removalsOf(at.key)) + uint64(*c.removalsOf(at.holder.User))
}

func (c *checkedSlots) removalsOf(name string) *uint32 {
	var hash uint32
	for i := range len(name) {
		hash = 31*hash + uint32(name[i])
	}
	return &c.removals[hash%uint32(len(c.removals))]
}

func (c *checkedSlots) has(at slot, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	mark := c.fingerprint(at, now)
	_, isFound := c.current[mark]
	if !isFound {
		_, isFound = c.previous[mark]
	}
	return isFound
}

func (c *checkedSlots) add(at slot, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil || len(c.current) >= c.limit || now.Sub(c.began) > checkPeriod {
		c.previous, c.current, c.began = c.current, map[uint64]struct{}{}, now
	}
	c.current[c.fingerprint(at, now)] = struct{}{}
}

func (c *checkedSlots) remove(at slot, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	mark := c.fingerprint(at, now)
	delete(c.current, mark)
	delete(c.previous, mark)
}

// removeAllOf removes the slots of the user or key with the given name.
func (c *checkedSlots) removeAllOf(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	*c.removalsOf(name)++
}
