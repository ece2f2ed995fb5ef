package proof

import (
	"cmp"
	"math"
	"slices"
)

// checkStore compares the stored messages with the pushes. No acknowledged message may be missing,
// no message may be stored more often than it was pushed, and the IDs must increase.
func (c *keyChecker) checkStore() {
	copies := map[int][]int64{} // all IDs under which each push was observed, by push number
	for _, id := range c.ids {
		if n := c.observed[id].number; n >= 0 {
			copies[n] = append(copies[n], id)
		}
	}
	last := int64(0)
	for _, k := range c.history {
		if k.id <= last {
			c.addFinding(Reordered, "ID %d is stored after %d", k.id, last)
		}
		last = k.id
	}
	if p := c.key.findOldVersion(c.history); p != nil {
		c.addFinding(Duplicated, "%s is still stored beside its replacement", c.describePush(p.number))
	}
	inStore := map[int]bool{}
	for _, k := range c.history {
		inStore[k.number] = true
	}
	for _, p := range c.key.pushes {
		c.checkPush(p, copies[p.number], inStore[p.number])
	}
}

// checkPush checks one push, given the IDs under which it was observed and whether it is in the
// store at the end of the run.
func (c *keyChecker) checkPush(p *push, ids []int64, stored bool) {
	c.report.Checks["pushes against the store"]++
	isLost := p.acked && p.stored && !c.key.removesMessages && !c.replaced[p.id] && (!stored || p.id > 0 && !c.storedIDs[p.id])
	if c.r.ledger.mayBeRolledBack(p) {
		if isLost {
			c.countAllowed(Lost)
		}
		return // A restore may have removed the message and its idempotency key.
	}
	if len(ids) > p.maxCopies() {
		c.addFinding(Duplicated, "%s exists %d times, want at most %d: IDs %d", c.describePush(p.number), len(ids), p.maxCopies(), ids)
	}
	if !p.acked {
		return
	}
	c.report.Checks["repeated pushes"] += p.repeats
	if len(p.otherIDs) > 0 {
		c.addFinding(Duplicated, "%s was acknowledged with other IDs when it was repeated: %d", c.describePush(p.number), p.otherIDs)
	}
	if p.maxCopies() == 1 && p.id > 0 && len(ids) == 1 && ids[0] != p.id {
		c.addFinding(Corrupted, "%s has ID %d (%s)", c.describePush(p.number), ids[0], c.observed[ids[0]].observer)
	}
	if isLost {
		c.addFinding(Lost, "%s is not stored; faults: %q", c.describePush(p.number), c.faultsAround(p.startedAt, p.ackedAt))
	}
}

// checkPrevIDs checks that the field prev of each message holds the ID of the previous stored
// message.
func (c *keyChecker) checkPrevIDs() {
	for _, id := range c.ids {
		w := c.observed[id]
		if w.prev < 0 {
			continue
		}
		c.report.Checks["prevs"]++
		before := int64(0)
		if i, _ := slices.BinarySearch(c.storedPushIDs, id); i > 0 {
			before = c.storedPushIDs[i-1]
		}
		switch {
		case w.prev >= id:
			c.addFinding(Corrupted, "ID %d (%s) has prev %d for %s", id, c.describePush(w.number), w.prev, w.observer)
		case w.prev != before && c.restoredSince(before, math.MaxInt64):
			// A restore may have removed the previous stored message, so prev may differ. Clients
			// learn of that loss from a gap notice.
		case w.prev < before:
			c.addFinding(UnreportedGap, "ID %d (%s) has prev %d for %s, but %d is stored between: %s, known to %s",
				id, c.describePush(w.number), w.prev, w.observer, before, c.describePush(c.observed[before].number), c.observed[before].observer)
		case w.prev > before && !c.key.removesMessages && !c.replaced[w.prev]:
			c.addFinding(Corrupted, "ID %d (%s) has prev %d for %s, which is not a known ID; the previous stored ID is %d", id, c.describePush(w.number), w.prev, w.observer, before)
		}
	}
}

// checkOrder checks that a push has a higher ID than all pushes that were acknowledged before it
// began. Unstored messages are checked only with a single node, where the owner of a key never
// changes.
func (c *keyChecker) checkOrder() {
	var acked []*push
	for _, p := range c.key.pushes {
		if p.acked && p.id > 0 && (p.stored || len(c.r.cfg.Topology.Nodes) == 1) {
			acked = append(acked, p)
		}
	}
	c.checkOrderOf(acked)
}

// checkOrderOf checks the order among the given acknowledged pushes, whose IDs must be known.
func (c *keyChecker) checkOrderOf(acked []*push) {
	byEnd := slices.SortedFunc(slices.Values(acked), func(a, b *push) int { return cmp.Compare(a.ackedAt, b.ackedAt) })
	slices.SortFunc(acked, func(a, b *push) int { return cmp.Compare(a.startedAt, b.startedAt) })
	var highest *push // the push with the highest ID among those acknowledged before p began
	for _, p := range acked {
		for ; len(byEnd) > 0 && byEnd[0].ackedAt < p.startedAt; byEnd = byEnd[1:] {
			if highest == nil || byEnd[0].id > highest.id {
				highest = byEnd[0]
			}
		}
		c.report.Checks["order of pushes"]++
		if highest != nil && p.id <= highest.id {
			c.addFinding(Reordered, "%s has no higher ID than the earlier %s; faults: %q", c.describePush(p.number), c.describePush(highest.number), c.faultsAround(highest.startedAt, p.ackedAt))
		}
	}
}
