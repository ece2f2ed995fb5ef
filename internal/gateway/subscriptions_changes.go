package gateway

import (
	"context"
	"slices"
)

// A caller that keeps a copy of a large room's members updates it with Rooms.Changes, instead of
// reading all members again. Until it calls Rooms.StopChanges, each loop notes which connections
// have joined, left or changed. Other rooms have no such list, so their joins cost nothing more.

// maxChanges limits the list of one room in one loop. A longer list is dropped.
const maxChanges = 1024

// memberChanges is one loop's answer to Rooms.Changes.
type memberChanges struct {
	notices    []Notice
	isComplete bool
}

// Changes returns the current state of each client whose entry in the result of Members with
// TrackMembers may have changed since the previous call for key. Left is set if the client is not a
// member, and only its Member.Client is known then. Each key may have only one caller.
//
// If isComplete is false, as after the first call or an error, the caller must call Members. The
// next call of Changes covers everything that happens meanwhile.
func (r *Rooms) Changes(ctx context.Context, key string) (all []Notice, isComplete bool, err error) {
	isComplete = true
	for _, l := range r.loops {
		found, ok := askLoop(ctx, l, func(l *loop, answer chan<- memberChanges) {
			answer <- l.subs.Rooms.takeChanges(l, key)
		})
		if !ok {
			r.StopChanges(key) // The changes that the loops have handed over are lost.
			return nil, false, ctx.Err()
		}
		all, isComplete = append(all, found.notices...), isComplete && found.isComplete
	}
	return all, isComplete, nil
}

// StopChanges frees the memory that Changes needs for key. It does not block.
func (r *Rooms) StopChanges(key string) {
	for _, l := range r.loops {
		l.post(func(l *loop) { l.subs.Rooms.dropChanges(key) })
	}
}

// takeChanges describes the connections in the list of key, and starts a new list.
func (rs *loopRooms) takeChanges(l *loop, key string) (found memberChanges) {
	var changed []id
	changed, found.isComplete = rs.changed[key]
	rs.changed = with(rs.changed, key, nil)

	r, loopIndex := rs.byKey[key], slices.Index(l.g.loops, l)
	for _, conn := range changed {
		n := Notice{Left: true}
		if c := l.find(conn); c != nil && r.ref != 0 {
			if s := l.subs.BySet(c, r.ref); s != nil && rs.isTracked(c, s, r, TrackMembers) {
				n = Notice{Member: memberOf(l, c, rs.detailsOf(c, s))}
			}
		}
		if n.Left {
			n.Member.Client = l.g.ClientID(numberOf(loopIndex, conn))
		}
		found.notices = append(found.notices, n)
	}
	return found
}

func (rs *loopRooms) dropChanges(key string) { rs.changed = without(rs.changed, key) }

// noteChange adds c to the list of the key that its subscription s is for, if that key has a list.
func (rs *loopRooms) noteChange(l *loop, c *conn, s *subscription) {
	if len(rs.changed) == 0 {
		return
	}
	key := l.subs.NameOf(s.ref).name
	switch changed, hasList := rs.changed[key]; {
	case len(changed) == maxChanges:
		rs.dropChanges(key)
	case hasList:
		rs.changed[key] = append(changed, c.id)
	}
}

// NoteIdentity is called when the identity of c has changed.
func (rs *loopRooms) NoteIdentity(l *loop, c *conn) {
	if len(rs.changed) == 0 {
		return
	}
	for s := range c.subscriptions() {
		if s.kinds&observed != 0 {
			rs.noteChange(l, c, s)
		}
	}
}
