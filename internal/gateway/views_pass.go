package gateway

import (
	"math"

	"gopush/internal/channel"
	"gopush/internal/message"
)

// viewCursor is the place among the views at which the fan-out pass of their set continues.
type viewCursor struct {
	view      *view       // nil if the pass has served all views
	selected  *fanoutPass // the view's messages; nil if they have not been selected yet
	nextIndex uint32      // the connection index at which the pass continues in the view
}

// derivation says how the frames of a view's messages are made from those of another pass, so that
// no view encodes or compresses a whole message again, except in joined frames.
type derivation struct {
	source  *fanoutPass
	indexes []int // with a filter, the index of each message in source.current
	// With deltas, the pass has the same messages as its source, and its frames are patches. The
	// first patch is against base, which may be nil.
	hasDeltas bool
	base      *message.Message
}

// comparisonsPerStep is how many comparisons of filters count as one write in the budget of a turn.
const comparisonsPerStep = 64

// Advance does the work of fanout.advancePass for a set with views. It serves the subscribers
// without a view first, so that filters never delay them. It returns how much of the budget it has
// used, and reports whether the pass is finished.
func (vs *views) Advance(l *loop, ref uint32, set *subscriberSet, budget int) (used int, isDone bool) {
	pass, comparisons := set.pass, 0
	for ; used+comparisons/comparisonsPerStep < budget; used++ {
		all := set.views()
		if all == nil {
			break // The last view has just ended. The caller's next call serves any other subscribers.
		}
		if index := set.many.NextExcept(pass.nextIndex, &all.viewers); index != 0 {
			pass.nextIndex = index + 1
			l.fanout.Deliver(l, l.conns.At(index), ref, set, pass)
			continue
		}
		pass.nextIndex = math.MaxUint32
		at := &all.cursor
		if at.view == nil {
			isDone = true
			break
		}
		if at.selected == nil {
			comparisons += at.view.cost(pass.current)
			at.selected, at.nextIndex = vs.selectFor(l, at.view, pass), 1
		}
		if !vs.deliverNext(l, set, at) {
			used-- // Only the comparisons count for a view without deliveries.
		}
	}
	return used + comparisons/comparisonsPerStep, isDone
}

// Rewind makes the new fan-out pass of the set begin with the first view.
func (all *setViews) Rewind() { all.cursor = viewCursor{view: all.first} }

// cost estimates the comparisons that selecting from the messages needs.
func (v *view) cost(messages []*message.Message) int {
	if v.match == nil {
		return len(messages)
	}
	return v.match.Cost(messages)
}

// selectFor returns a pass with those messages of the given pass that the members of v get.
func (vs *views) selectFor(l *loop, v *view, pass *fanoutPass) *fanoutPass {
	vs.matched = vs.matched[:0]
	for i, m := range pass.current {
		if v.accepts(m) {
			vs.matched = append(vs.matched, i)
		}
	}
	if len(vs.matched) == 0 {
		return &vs.nothing
	}
	if len(vs.matched) < len(pass.current) {
		pass = pass.subset(vs.matched)
	}
	if v.hasDeltas {
		pass = &fanoutPass{current: pass.current, derived: &derivation{source: pass, hasDeltas: true, base: v.last}}
		v.last, v.isLive = pass.current[len(pass.current)-1], true
		vs.charge(l, v)
	}
	if pass.derived != nil {
		pass.joins = l.fanout.PaysToJoin(l, l.subs.Set(v.ref), pass, v.members.Len())
	}
	return pass
}

// subset returns a pass with the current messages that have the given indexes.
func (pass *fanoutPass) subset(indexes []int) *fanoutPass {
	d := &derivation{source: pass, indexes: append([]int(nil), indexes...)}
	messages := make([]*message.Message, len(indexes))
	for i, index := range indexes {
		messages[i] = pass.current[index]
	}
	return &fanoutPass{current: messages, derived: d}
}

// deliverNext delivers the selected messages to the next member of the cursor's view, and reports
// whether it did. Otherwise it moves the cursor to the next view.
func (vs *views) deliverNext(l *loop, set *subscriberSet, at *viewCursor) bool {
	v, all := at.view, set.pass.current
	index := uint32(0)
	if len(at.selected.current) > 0 || v.isPinged {
		index = v.members.Next(at.nextIndex)
	}
	if index == 0 {
		v.passed = max(v.passed, all[len(all)-1].ID)
		*at = viewCursor{view: v.next}
		return false
	}
	at.nextIndex = index + 1
	c := l.conns.At(index)
	isLive := func() bool { return !c.isClosing() && c.isLive(v.ref) }
	s := l.subs.BySet(c, v.ref)
	if isLive() {
		// If the subscriber must switch to catch-up, it need not read the filtered messages again.
		s.seen = max(s.seen, v.passed)
	}
	l.fanout.Deliver(l, c, v.ref, set, at.selected)
	if v.isPinged && isLive() {
		filtered := all[firstAbove(all, s.seen):]
		s.seen = max(s.seen, all[len(all)-1].ID)
		l.devices.Sent(l, c, s, filtered...)
	}
	return true
}

// Encode fills f with the frames of a pass that is derived from another one.
func (vs *views) Encode(l *loop, f *frames, ch *channel.Channel, pass *fanoutPass) {
	d := pass.derived
	if d.hasDeltas {
		for i, m := range pass.current {
			f.starts = append(f.starts, len(f.bytes))
			f.bytes = l.encoder.AppendPatch(l, f.bytes, f.variant, ch, pass.baseOf(i), m)
		}
		return
	}
	source := l.fanout.Frames(l, d.source, f.variant, ch)
	f.prefix, f.hasExcept = source.prefix, source.hasExcept
	for _, i := range d.indexes {
		f.starts = append(f.starts, len(f.bytes))
		f.bytes = append(f.bytes, source.frame(i)...)
	}
}
