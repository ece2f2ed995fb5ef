package gateway

import (
	"slices"
	"strings"
)

// watchlist is the state of a connection that has called Session.WatchUsers.
type watchlist struct {
	self    RosterName
	watched []RosterName
	bytes   int // the memory of the watched users
}

// sizeOfWatch is the approximate memory, in bytes, that a node needs to watch one user.
const sizeOfWatch = 512

// WatchUsers makes the connection's user visible to watchers until the connection closes. The
// client is sent a RosterChange with the present state of each of the given users, and then one
// whenever a user's first visible connection in the cluster opens or the last one closes. The
// protocol must be a RosterProtocol, and must limit the number of users. A later call replaces the
// list. WatchUsers does nothing for an anonymous client.
func (s Session) WatchUsers(users []string) {
	if user := s.User(); user != "" && !s.c.isClosing() {
		s.l.rosters.watch(s.l, s.c, user, users)
	}
}

func (rs *rosters) watch(l *loop, c *conn, user string, users []string) {
	list := &watchlist{self: RosterName{UserRoster, user}}
	for _, watched := range slices.Compact(slices.Sorted(slices.Values(users))) {
		list.watched = append(list.watched, RosterName{UserRoster, strings.Clone(watched)})
		list.bytes += sizeOfWatch + len(watched)
	}
	// Add the connection before removing its previous list, so that the user stays online.
	l.g.rosters.add(list.self, Member{}, 1)
	rs.StopWatching(l, c)
	rs.watchlists = with(rs.watchlists, c.index, list)
	if len(list.watched) == 0 {
		return
	}
	l.memory.AddExtra(c, list.bytes)
	id := c.id
	rs.afterSync(l, c, list.watched, func(l *loop) {
		if c := l.find(id); c != nil && rs.watchlists[c.index] == list {
			rs.sendStates(l, c, list.watched)
		}
	})
}

// sendStates makes c a listener of the given users, and tells it whether they are online.
func (rs *rosters) sendStates(l *loop, c *conn, users []RosterName) {
	states := make([]numberedChange, len(users))
	for i, name := range users {
		states[i].RosterChange = RosterChange{RosterName: name, Count: rs.listen(l, c, name).count}
	}
	l.sender.Send(l, c, encodeChanges(l, c, states).bytes, 1)
}

// StopWatching undoes Session.WatchUsers, if c has called it.
func (rs *rosters) StopWatching(l *loop, c *conn) {
	list := rs.watchlists[c.index]
	if list == nil {
		return
	}
	rs.watchlists = without(rs.watchlists, c.index)
	for _, name := range list.watched {
		rs.stopListening(l, c, name)
	}
	l.memory.AddExtra(c, -list.bytes)
	l.g.rosters.add(list.self, Member{}, -1)
}
