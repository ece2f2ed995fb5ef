package gateway

import (
	"slices"

	"gopush/internal/gateway/slab"
	"gopush/internal/message"
	"gopush/internal/message/tagfilter"
)

// Most subscribers get every message of their key, whole. The others are divided into views. The
// members of a view have the same filter, or all want deltas, so the work for a message is done
// once for the view:
//
//	fan-out pass ─┬─> the subscribers without a view
//	              ├─> view: evaluate the filter ─> its members, if a message matches
//	              └─> view: encode the patches ──> its members (views_delta.go)
//
// A subscriber set without views has no state for them, and neither has a subscription.

// views is the part of a loop that serves subscriptions with a filter or with deltas. It owns
// members.views of each subscriber set.
type views struct {
	viewers map[subscriptionID]*viewer
	nothing fanoutPass // a pass without messages
	matched []int      // scratch space for the indexes of the messages that pass a filter
}

// setViews holds the views of one subscriber set.
type setViews struct {
	viewers slab.Set // the connections that are in any view
	byKey   map[viewKey]*view
	first   *view // the views form a list, newest first
	cursor  viewCursor
}

// viewKey is what the members of a view have in common.
type viewKey struct {
	filter    string // the identity of the filter; empty without a filter
	hasDeltas bool
	// isPinged means that pongs may acknowledge the members' messages. The position of a device
	// also moves past filtered messages, so a pass must visit these members even if nothing
	// matches.
	isPinged bool
}

// view is a part of a subscriber set whose members get the same messages in the same way.
type view struct {
	viewKey
	ref        uint32 // index of the subscriber set
	match      *tagfilter.Filter
	members    slab.Set
	prev, next *view
	// passed is the ID of the last message of the view's last finished pass. A pass does not visit
	// the members if no message matches, so their subscription.seen may be lower.
	passed int64
	last   *message.Message // with deltas, the base of the next patch; may be nil
	isLive bool             // last comes from a fan-out pass, and not from a catch-up

	// One member pays for the memory of the view, so that max_memory_bytes limits what a client
	// can occupy with many views.
	payer uint32 // index of the connection
	paid  int    // bytes
}

// viewer is the state of a subscription that is in a view.
type viewer struct {
	view *view
	// base is the last message that was queued for a subscription with deltas, or nil if that is
	// not known. The client can apply only a patch against this message.
	base *message.Message
}

// views returns the views of the set, or nil if it has none.
func (set *subscriberSet) views() *setViews {
	if set.many == nil {
		return nil
	}
	return set.many.views
}

// Of returns the state of the subscription s of c, or nil if s is in no view.
func (vs *views) Of(c *conn, s *subscription) *viewer {
	if !c.hadViews {
		return nil
	}
	return vs.viewers[subscriptionID{c.index, s.ref}]
}

// FilterOf returns the filter of c's subscription in the subscriber set with index ref, or nil.
func (vs *views) FilterOf(c *conn, ref uint32) *tagfilter.Filter {
	if w := vs.viewers[subscriptionID{c.index, ref}]; w != nil {
		return w.view.match
	}
	return nil
}

// Join puts the new subscription s into a view if j asks for a filter or for deltas. It also
// removes the messages that the view leaves out from j.Missed.
func (vs *views) Join(l *loop, c *conn, s *subscription, j *Join) {
	var key viewKey
	_, key.hasDeltas = j.Encoding.(DeltaEncoding)
	if j.Filter != nil {
		key.filter, key.isPinged = j.Filter.Identity(), c.isPinged
	} else if !key.hasDeltas {
		return
	}
	all := l.subs.Set(s.ref).ensureViews()
	v := all.byKey[key]
	if v == nil {
		v = &view{viewKey: key, ref: s.ref, match: j.Filter}
		all.add(v)
	}
	all.viewers.Add(c.index)
	v.members.Add(c.index)
	vs.viewers, c.hadViews = with(vs.viewers, subscriptionID{c.index, s.ref}, &viewer{view: v}), true
	vs.charge(l, v)
	if len(j.Missed) == 0 {
		return
	}
	j.Missed = slices.DeleteFunc(slices.Clone(j.Missed), func(m message.Message) bool { return !v.accepts(&m) })
	if n := len(j.Missed); n > 0 {
		vs.SetBase(c, s.ref, &j.Missed[n-1])
		vs.ShareBase(l, c, s)
	} else {
		j.From = j.first.answered.ID // The client need not ask for these messages again.
	}
}

// ensureViews returns the views of the set, which must have a member.
func (set *subscriberSet) ensureViews() *setViews {
	if set.many == nil {
		set.many = new(members)
		set.many.Add(set.only)
		set.only = 0
	}
	if set.many.views == nil {
		set.many.views = &setViews{byKey: make(map[viewKey]*view, 1)}
	}
	return set.many.views
}

// add puts v at the start of the list. A pass that is in progress does not reach it there, so new
// views cannot prolong a pass.
func (all *setViews) add(v *view) {
	v.next = all.first
	if v.next != nil {
		v.next.prev = v
	}
	all.first, all.byKey[v.viewKey] = v, v
}

func (all *setViews) remove(v *view) {
	if all.cursor.view == v {
		all.cursor = viewCursor{view: v.next}
	}
	if v.next != nil {
		v.next.prev = v.prev
	}
	if v.prev != nil {
		v.prev.next = v.next
	} else {
		all.first = v.next
	}
	delete(all.byKey, v.viewKey)
}

// Leave takes c out of its view in the subscriber set with index ref, if it is in one.
func (vs *views) Leave(l *loop, c *conn, ref uint32) {
	id := subscriptionID{c.index, ref}
	if !c.hadViews || vs.viewers[id] == nil {
		return
	}
	v, many := vs.viewers[id].view, l.subs.Set(ref).many
	vs.viewers = without(vs.viewers, id)
	many.views.viewers.Remove(c.index)
	v.members.Remove(c.index)
	vs.charge(l, v)
	if v.members.Len() > 0 {
		return
	}
	many.views.remove(v)
	if many.views.first == nil {
		many.views = nil
	}
}

// accepts reports whether the members of v get m.
func (v *view) accepts(m *message.Message) bool {
	return !m.IsControl() && (v.match == nil || v.match.Match(m))
}

// Position returns the message ID up to which all messages of the subscription s have been queued
// or are not meant for c.
func (vs *views) Position(c *conn, s *subscription) int64 {
	if w := vs.Of(c, s); w != nil && c.isLive(s.ref) {
		return max(s.seen, w.view.passed)
	}
	return s.seen
}

// SkipFiltered moves the positions of the client's subscriptions past the messages that their
// filters have left out since the last delivery. See Positions.
func (s Session) SkipFiltered() {
	for sub := range s.c.subscriptions() {
		sub.seen = s.l.views.Position(s.c, sub)
	}
}

// sizeOfView is the approximate size, in bytes, of a view and its setViews.
const sizeOfView = 512

// charge makes the first member of v pay for the memory that v uses now.
func (vs *views) charge(l *loop, v *view) {
	payer, size := v.members.Next(1), sizeOfView
	if v.match != nil {
		size += v.match.Size()
	}
	if v.last != nil {
		size += v.last.Size()
	}
	if payer != v.payer && v.paid > 0 {
		l.memory.AddExtra(l.conns.At(v.payer), -v.paid)
		v.paid = 0
	}
	v.payer = payer
	if payer != 0 && size != v.paid {
		l.memory.AddExtra(l.conns.At(payer), size-v.paid)
		v.paid = size
	}
}
