package gateway

import "gopush/internal/message"

// loopRooms holds the rooms in which one loop has subscribers. A room is a key whose subscribers
// the Observer tracks, for example for presence.
type loopRooms struct {
	all     *Rooms // nil if the gateway has no Observer
	loopBit uint64 // this loop's bit in Rooms.listening and Rooms.occupied
	byKey   map[string]room
	details map[subscriptionID]memberDetails // has no entries with the zero value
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
		rs.setDetails(c, s, d)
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
		rs.setDetails(c, s, memberDetails{})
	}
}

// count adds the subscription s of c to its room if delta is 1, or removes it if delta is -1. It
// also sets room.tracking, which is the only effect if delta is 0. It returns the updated room.
func (rs *loopRooms) count(l *loop, c *conn, s *subscription, delta int32, tracking Tracking) room {
	key := l.subs.NameOf(s.ref).name
	r := rs.byKey[key]
	r.ref, r.tracking = s.ref, tracking
	if rs.detailsOf(c, s).untracked&TrackOccupancy == 0 {
		r.subscribers += delta
	}
	if s.kinds&listens != 0 {
		r.listeners += delta
	}
	if rs.update(key, r); delta >= 0 && r.isOccupied() {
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
			if d := rs.detailsOf(c, s); s.kinds&observed != 0 && rs.byKey[key].tracking&^d.untracked&which != 0 {
				found = append(found, memberOf(l, c, d))
			}
			next = c.index + 1
		}
		return true
	})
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

func (rs *loopRooms) setDetails(c *conn, s *subscription, d memberDetails) {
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
		rs.setDetails(s.c, sub, memberDetails{info, rs.detailsOf(s.c, sub).untracked})
	}
}

// StopNotices ends the notices of joins and leaves. The subscription continues.
func (s Subscription) StopNotices() {
	rs, sub := &s.l.subs.Rooms, s.findLive()
	if sub == nil || sub.kinds&listens == 0 {
		return
	}
	if sub.kinds &^= listens; sub.kinds&observed != 0 {
		r := rs.byKey[s.key]
		r.listeners--
		rs.update(s.l.subs.NameOf(sub.ref).name, r)
	}
}
