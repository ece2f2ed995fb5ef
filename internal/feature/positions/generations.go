package positions

import (
	"sync/atomic"
)

// generations counts the removals of positions for each user and each key. The counts are part of
// the fingerprints in registry.checked, so a removal makes the node check those positions again,
// although it does not know their devices. Names share counters, which only causes extra checks.
type generations [4096]atomic.Uint32

func (g *generations) counter(name string) *atomic.Uint32 {
	var hash uint32
	for i := range len(name) {
		hash = 31*hash + uint32(name[i])
	}
	return &g[hash%uint32(len(g))]
}

// of returns a number that changes when positions of the slot's user or key are removed.
func (g *generations) of(at slot) uint64 {
	return uint64(g.counter(at.key).Load()) + uint64(g.counter(at.holder.User).Load())
}
