package gateway

import (
	"context"
	"math/bits"
	"sync"
	"sync/atomic"

	"gopush/internal/message"
)

// A room is a key whose subscriptions the gateway observes, and a listener is a subscriber that
// gets the room's notices. The gateway keeps no list of members: it reads them from the subscriber
// sets and the identities of the connections, so a member needs no memory of its own.
//
//	subscribe, unsubscribe ─> room of the loop ─┬─> listeners on all loops (notices.go)
//	                                            └─> Observer ─> other nodes ─> Rooms.Notify

// Tracking is a bit set that says what is tracked of a key. If it is 0, the key is not a room.
type Tracking uint8

const (
	TrackMembers   Tracking = 1 << iota // Rooms.Members lists the subscribers
	TrackNotices                        // joins and leaves are sent to listeners
	TrackOccupancy                      // Observer.Occupied is called
)

// Observer decides which keys are rooms, and is notified of what happens in them. It sees the
// subscriptions of all protocols, except for patterns and blocking reads.
//
// The methods are called under the lock of an event loop, so they must not block or call the
// gateway. Calls from different loops are concurrent.
type Observer interface {
	// Tracking returns what is tracked of key. If the result changes, Rooms.Refresh must be called.
	Tracking(key string) Tracking
	// Announce is called when a client of this node joins or leaves a key with TrackNotices, however
	// its subscription ends. A client that uses several kinds of subscription to key (see Way) joins
	// with the first and leaves with the last. The gateway notifies this node's listeners itself.
	Announce(key string, n Notice)
	// Listening is called when a key with TrackNotices gets its first listener on this node, or
	// loses its last. For each key, the calls alternate and are not concurrent.
	Listening(key string, hasListeners bool)
	// Occupied is like Listening, for the subscribers of a key with TrackOccupancy. Administrators
	// who only watch do not count.
	Occupied(key string, hasSubscribers bool)
	// Subscribed is called after Occupied, for the client that has occupied the key and for each
	// later subscriber. It may read the properties of the session.
	Subscribed(key string, s Session)
}

// Rooms gives an Observer access to the rooms of all loops. It is safe for concurrent use.
type Rooms struct {
	NoticeStats NoticeStats

	loops    loopSet
	observer Observer

	mu sync.Mutex // guards the following fields
	// These maps hold bit sets of loop indexes by key. They have no entries for empty sets.
	listening, occupied map[string]uint64
}

// NoticeStats counts notices. A notice counts once for each listener.
type NoticeStats struct {
	Sent          atomic.Int64
	DroppedJoins  atomic.Int64 // joins above the limits of their room or loop
	DroppedLeaves atomic.Int64 // leaves above the limits of their room or loop
	DroppedSlow   atomic.Int64 // notices for clients that do not read fast enough
}

// Observe sets the gateway's Observer. It may be called only once, and before Run.
func (g *Gateway) Observe(o Observer) *Rooms {
	r := &Rooms{loops: g.loops, observer: o, listening: map[string]uint64{}, occupied: map[string]uint64{}}
	for i, l := range g.loops {
		l.subs.Rooms.all, l.subs.Rooms.loopBit = r, 1<<i
	}
	return r
}

// Notify sends notices from another node to this node's listeners of key. It does not block. The
// caller must not change the slice afterwards.
func (r *Rooms) Notify(key string, notices []Notice) { r.post(key, notices, 0) }

// post passes notices to the loops that have listeners of key, apart from the loops in the bit set
// "except".
func (r *Rooms) post(key string, notices []Notice, except uint64) {
	r.mu.Lock()
	loops := r.listening[key] &^ except
	r.mu.Unlock()
	for ; loops != 0; loops &= loops - 1 {
		l := r.loops[bits.TrailingZeros64(loops)]
		l.post(func(l *loop) { l.subs.Notices.Enqueue(l, key, notices) })
	}
}

// toggle adds a loop to the set of key in the map "sets", or removes the loop if it is in the set.
// It calls report if the set was empty or has become empty.
func (r *Rooms) toggle(sets map[string]uint64, key string, loopBit uint64, report func(string, bool)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := sets[key]
	if before == loopBit {
		delete(sets, key)
		report(key, false)
		return
	}
	sets[key] = before ^ loopBit
	if before == 0 {
		report(key, true)
	}
}

// Members returns the members of key on this node, in no particular order. With TrackMembers, these
// are the subscribers that are listed in presence. With TrackNotices, they are the subscribers whose
// joins and leaves are announced. A client that joins or leaves during the call may be left out.
func (r *Rooms) Members(ctx context.Context, key string, which Tracking) (all []message.Sender, err error) {
	for _, l := range r.loops {
		found, ok := askLoop(ctx, l, func(l *loop, answer chan<- []message.Sender) {
			l.subs.Rooms.Collect(l, key, which, answer)
		})
		if !ok {
			return nil, ctx.Err()
		}
		all = append(all, found...)
	}
	return all, nil
}

// Refresh applies the current results of Observer.Tracking to all subscriptions, and reports whether
// that has changed any room. It sends no notices. It returns early if ctx ends.
func (r *Rooms) Refresh(ctx context.Context) (changed bool) {
	return 0 < r.loops.Count(ctx, func(l *loop, c *conn) (n, work int) {
		if l.subs.Rooms.Refresh(l, c) {
			n = 1
		}
		return n, c.numSubscriptions()
	})
}

// loopRooms holds the rooms in which one loop has subscribers. A room is a key whose subscribers
// the Observer tracks, for example for presence.
type loopRooms struct {
	all     *Rooms // nil if the gateway has no Observer
	loopBit uint64 // this loop's bit in Rooms.listening and Rooms.occupied
	byKey   map[string]room
	details map[subscriptionID]memberDetails // has no entries with the zero value
	changed map[string][]id                  // by key; see Rooms.Changes
}

// room counts the subscriptions that one loop has to a key that the Observer tracks.
type room struct {
	ref         uint32 // index of the subscriber set
	subscribers int32  // excludes administrators who only watch the key
	listeners   int32
	tracking    Tracking
}

func (r room) isListening() bool { return r.listeners > 0 && r.tracking&TrackNotices != 0 }

func (r room) isOccupied() bool { return r.subscribers > 0 && r.tracking&TrackOccupancy != 0 }

// subscriptionID identifies a subscription by the indexes of its connection and its subscriber set.
type subscriptionID struct{ conn, ref uint32 }

// memberDetails holds the properties that few subscriptions have.
type memberDetails struct {
	info      string   // Join.Info
	untracked Tracking // the kinds of tracking from which this subscription is exempt
}

func detailsOf(j *Join) memberDetails {
	d := memberDetails{info: j.Info}
	if j.Unlisted {
		d.untracked |= TrackMembers
	}
	if j.Unannounced {
		d.untracked |= TrackNotices
	}
	if j.Watch {
		d.untracked = TrackMembers | TrackNotices | TrackOccupancy
	}
	return d
}

// observe is called after the request j has created the subscription s of c. If the Observer tracks
// the key, c joins the key's room, unless c is already in it.
func (ss *subscriptions) observe(l *loop, c *conn, s *subscription, j *Join) {
	if j.Again || j.Way == Pattern || s.kinds&observed != 0 {
		return
	}

	rs := &ss.Rooms
	if d := detailsOf(j); d != (memberDetails{}) {
		rs.setDetails(l, c, s, d)
	}
	if j.Notices {
		s.kinds |= listens
	}

	if rs.all == nil {
		return
	}
	if tracking := rs.all.observer.Tracking(j.Key); tracking != 0 {
		s.kinds |= observed
		r := rs.count(l, c, s, 1, tracking)
		if j.Notices {
			ss.Notices.SkipEarlier(j.Key, c)
		}
		rs.announce(l, c, s, r, false)
	}
}

// Leave is called when the subscription s of c no longer receives pushed messages. A blocking read
// may still keep s in its subscriber set.
func (rs *loopRooms) Leave(l *loop, c *conn, s *subscription) {
	if s.kinds&observed != 0 {
		r := rs.count(l, c, s, -1, rs.all.observer.Tracking(l.subs.NameOf(s.ref).name))
		rs.announce(l, c, s, r, true)
	}
	s.kinds &^= observed | listens
	if rs.details != nil {
		rs.setDetails(l, c, s, memberDetails{})
	}
}

// count adds the subscription s of c to its room if delta is 1, or removes it if delta is -1. It
// also sets room.tracking, which is the only effect if delta is 0. It returns the updated room.
func (rs *loopRooms) count(l *loop, c *conn, s *subscription, delta int32, tracking Tracking) room {
	key := l.subs.NameOf(s.ref).name
	r := rs.byKey[key]
	if r.ref != 0 && r.tracking != tracking {
		rs.dropChanges(key) // This affects all members.
	}
	rs.noteChange(l, c, s)
	r.ref, r.tracking = s.ref, tracking
	if rs.detailsOf(c, s).untracked&TrackOccupancy == 0 {
		r.subscribers += delta
	}
	if s.kinds&listens != 0 {
		r.listeners += delta
	}
	rs.update(key, r)
	if delta >= 0 && r.isOccupied() {
		rs.all.observer.Subscribed(key, Session{l, c})
	}
	return r
}

// update replaces the room of key, and reports its changes to the Observer.
func (rs *loopRooms) update(key string, r room) {
	before := rs.byKey[key]
	if r.subscribers+r.listeners == 0 {
		rs.byKey = without(rs.byKey, key)
	} else {
		rs.byKey = with(rs.byKey, key, r)
	}
	if r.isListening() != before.isListening() {
		rs.all.toggle(rs.all.listening, key, rs.loopBit, rs.all.observer.Listening)
	}
	if r.isOccupied() != before.isOccupied() {
		rs.all.toggle(rs.all.occupied, key, rs.loopBit, rs.all.observer.Occupied)
	}
}

// announce tells the listeners and the Observer that c has joined or left the room r.
func (rs *loopRooms) announce(l *loop, c *conn, s *subscription, r room, left bool) {
	d := rs.detailsOf(c, s)
	if r.tracking&^d.untracked&TrackNotices == 0 {
		return
	}
	key, notices := l.subs.NameOf(s.ref).name, []Notice{{Member: memberOf(l, c, d), Left: left}}
	l.subs.Notices.Enqueue(l, key, notices)
	rs.all.post(key, notices, rs.loopBit)
	rs.all.observer.Announce(key, notices[0])
}

func memberOf(l *loop, c *conn, d memberDetails) message.Sender {
	s := Session{l, c}
	identity := s.Identity()
	return message.Sender{User: identity.User, Client: s.ClientID(), Info: identity.Info, KeyInfo: d.info}
}

// Refresh applies the current results of Observer.Tracking to the subscriptions of c, and reports
// whether that has changed any room.
func (rs *loopRooms) Refresh(l *loop, c *conn) (changed bool) {
	for s := range c.subscriptions() {
		if s.kinds&liveKinds == 0 {
			continue
		}
		key := l.subs.NameOf(s.ref).name
		switch tracking := rs.all.observer.Tracking(key); {
		case s.kinds&observed == 0 && tracking != 0:
			s.kinds |= observed
			rs.count(l, c, s, 1, tracking)
			changed = true
		case s.kinds&observed != 0 && rs.byKey[key].tracking != tracking:
			rs.count(l, c, s, 0, tracking)
			changed = true
		}
	}
	return changed
}

// membersPerStep is how many members Collect handles for each unit of work that the loop allows a
// task in one turn.
const membersPerStep = 4

// Collect finds the members of key in this loop, for Rooms.Members, and sends them to the channel
// "answer". It takes several turns of the loop if the room is large.
func (rs *loopRooms) Collect(l *loop, key string, which Tracking, answer chan<- []message.Sender) {
	var found []message.Sender
	next := uint32(1)
	l.startTask(func(budget int) bool {
		for range budget * membersPerStep {
			c, s := rs.Next(l, rs.byKey[key], next)
			if c == nil {
				answer <- found
				return false
			}
			if rs.isTracked(c, s, rs.byKey[key], which) {
				found = append(found, memberOf(l, c, rs.detailsOf(c, s)))
			}
			next = c.index + 1
		}
		return true
	})
}

// isTracked reports whether the subscription s of c takes part in the given tracking of its room r.
func (rs *loopRooms) isTracked(c *conn, s *subscription, r room, which Tracking) bool {
	return s.kinds&observed != 0 && r.tracking&^rs.detailsOf(c, s).untracked&which != 0
}

// Next iterates over the subscribers of r in the order of their connection indexes. It returns the
// first connection whose index is at least "from", and its subscription. It returns nil if there is
// no such connection, or if r is the zero value.
func (rs *loopRooms) Next(l *loop, r room, from uint32) (*conn, *subscription) {
	if r.ref == 0 {
		return nil, nil
	}
	index := l.subs.Set(r.ref).next(from)
	if index == 0 {
		return nil, nil
	}
	c := l.conns.At(index)
	return c, l.subs.BySet(c, r.ref)
}

// Of returns the room of key, or the zero value if the loop has no subscribers in it.
func (rs *loopRooms) Of(key string) room { return rs.byKey[key] }

func (rs *loopRooms) detailsOf(c *conn, s *subscription) memberDetails {
	return rs.details[subscriptionID{c.index, s.ref}]
}

func (rs *loopRooms) setDetails(l *loop, c *conn, s *subscription, d memberDetails) {
	l.memory.Resize(c, len(rs.detailsOf(c, s).info), len(d.info))
	if s.kinds&observed != 0 {
		rs.noteChange(l, c, s)
	}
	if id := (subscriptionID{c.index, s.ref}); d == (memberDetails{}) {
		rs.details = without(rs.details, id)
	} else {
		rs.details = with(rs.details, id, d)
	}
}

// Info returns the Join.Info of the subscription.
func (s Subscription) Info() string {
	if sub := s.findLive(); sub != nil {
		return s.l.subs.Rooms.detailsOf(s.c, sub).info
	}
	return ""
}

// SetInfo replaces the Join.Info of the subscription.
func (s Subscription) SetInfo(info string) {
	if rs, sub := &s.l.subs.Rooms, s.findLive(); sub != nil {
		rs.setDetails(s.l, s.c, sub, memberDetails{info, rs.detailsOf(s.c, sub).untracked})
	}
}

// StopNotices ends the notices of joins and leaves. The subscription continues.
func (s Subscription) StopNotices() {
	rs, sub := &s.l.subs.Rooms, s.findLive()
	if sub == nil || sub.kinds&listens == 0 {
		return
	}
	sub.kinds &^= listens
	if sub.kinds&observed != 0 {
		r := rs.byKey[s.key]
		r.listeners--
		rs.update(s.l.subs.NameOf(sub.ref).name, r)
	}
}
