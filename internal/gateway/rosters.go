package gateway

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// A roster counts connections in the whole cluster, and tells its listeners when the result
// changes. Unlike a room, which a namespace turns on and which knows each connection, a roster is
// asked for by a protocol and holds only sums. Its changes are never dropped, so a client can keep
// a list.
//
//	Join, WatchUsers ─> rosters (each loop) ─> Rosters (the node) <─> RosterPeers <─> other nodes
//	                       ^─── numbered changes ──┘  (rosters_table.go)
//	listeners <────────────┘ (rosters_feed.go)

// RosterKind says what a roster counts.
type RosterKind uint8

const (
	MemberRoster RosterKind = iota // the subscriptions to a key that have a Roster.Member, by user
	CountRoster                    // the subscriptions to a key that have Roster.IsCounted
	UserRoster                     // the connections of a user that have called Session.WatchUsers
)

// RosterName identifies a roster.
type RosterName struct {
	Kind RosterKind
	Name string // a key, or for a UserRoster a user
}

// Member is a user as the other members of a key see it. It need not be the user of the connection.
// If several subscriptions have the same User, the Info of the first one is kept.
type Member struct{ User, Info string }

// RosterRequest says how a subscription takes part in the rosters of its key. With the zero value,
// it takes no part. Member and IsCounted need a RosterProtocol.
type RosterRequest struct {
	// Member makes the client a member of the key, and sends it the other members' joins and leaves.
	Member   *Member
	Observer SubscriptionObserver // is notified when the subscription starts and stops; may be nil
	// MaxMembers refuses a Member whose user is new if the key has this many users. The reason is
	// SubscriberLimit with ErrTooManyMembers. 0 means no limit.
	MaxMembers int32
	// IsCounted makes the subscription count in the key's CountRoster, and sends the client that
	// count after the answer and when it changes.
	IsCounted bool
}

// RosterChange tells a listener that a roster has changed. A CountRoster changes with each
// subscription. The other kinds change only with a user's first and last connection.
type RosterChange struct {
	RosterName
	Member Member // set only for a MemberRoster
	Count  int    // the number of connections after the change
}

// RosterProtocol is a Protocol that has a format for the changes of rosters.
type RosterProtocol interface {
	Protocol
	// AppendChange appends one message to dst. The bytes are shared by all listeners.
	AppendChange(dst []byte, change *RosterChange) []byte
}

// SubscriptionObserver is notified of the subscriptions that name it in Roster.Observer. The
// methods are called under the lock of an event loop, so they must not block or call the Gateway.
// The argument "member" is the User of Roster.Member, or "".
type SubscriptionObserver interface {
	// Started may read the properties of the session.
	Started(s Session, key, member string)
	// Stopped is called once after Started, however the subscription ends.
	Stopped(key, member string)
	// Counted follows both calls if Roster.IsCounted is set. It gets the new count of all nodes.
	Counted(key string, subscribers int)
}

// ErrTooManyMembers is the Join.Err of a subscription that would exceed Roster.MaxMembers.
var ErrTooManyMembers = errors.New("the key has too many members")

// rosters is the part of a loop that enters connections into rosters, and sends them the changes.
// Connections that use no roster use none of its memory.
type rosters struct {
	subs        map[subscriptionID]RosterRequest
	watchlists  map[uint32]*watchlist        // by connection index
	memberUsers map[uint32][]*identifiedConn // by connection index; the entries in Gateway.members
	feeds       map[RosterName]*rosterFeed
	isSynced    bool // the request that the loop is handling has just waited for the other nodes
}

func (r RosterRequest) user() string {
	if r.Member == nil {
		return ""
	}
	return r.Member.User
}

// rosterNames returns the rosters that the requested subscriptions will listen to.
func rosterNames(joins []Join) (names []RosterName) {
	for i := range joins {
		j := &joins[i]
		if j.Why == 0 && j.Roster.Member != nil {
			names = append(names, RosterName{MemberRoster, j.Key})
		}
		if j.Why == 0 && j.Roster.IsCounted {
			names = append(names, RosterName{CountRoster, j.Key})
		}
	}
	return names
}

// MustSync reports whether the requested subscriptions have to wait for the other nodes. A new
// member always waits, so that its list has every member whose subscription was confirmed before.
func (rs *rosters) MustSync(l *loop, joins []Join) bool {
	return !rs.isSynced && l.g.rosters.peers != nil && slices.ContainsFunc(rosterNames(joins), func(name RosterName) bool {
		return name.Kind == MemberRoster || !l.g.rosters.isHeld(name)
	})
}

// Sync waits for the other nodes, and then continues with subscriptions.Continue.
func (rs *rosters) Sync(l *loop, c *conn, joins []Join) {
	c.ensureRequestState().exclusive = true
	next := continueJoins(c.id, joins).apply
	rs.afterSync(l, c, rosterNames(joins), func(l *loop) {
		rs.isSynced = true
		next(l)
		rs.isSynced = false
	})
}

// afterSync calls f in a later turn, when the named rosters have the entries of the other nodes.
func (rs *rosters) afterSync(l *loop, c *conn, names []RosterName, f func(*loop)) {
	table, from := &l.g.rosters, l.peers.Address(l, c)
	table.hold(names, 1)
	result := jobResult{func(l *loop) {
		f(l)
		table.hold(names, -1)
	}, effortPerResult}
	queue := func() { l.post(func(l *loop) { l.jobs.QueueResult(from, result) }) }
	// If too many clients wait, this one continues at once, and gets the missing entries as
	// changes.
	if table.peers == nil || !l.g.askers.Run(func(ctx context.Context) { table.peers.Sync(ctx); queue() }) {
		queue()
	}
}

// Join is called when c has made the subscription s that the request j asks for.
func (rs *rosters) Join(l *loop, c *conn, s *subscription, j *Join) {
	sub := j.Roster
	if sub.Member == nil && sub.Observer == nil && !sub.IsCounted {
		return
	}
	rs.subs = with(rs.subs, subscriptionID{c.index, s.ref}, sub)
	key, table := l.subs.NameOf(s.ref).name, &l.g.rosters
	if sub.Observer != nil {
		sub.Observer.Started(Session{l, c}, key, sub.user())
	}
	if sub.Member != nil {
		table.add(RosterName{MemberRoster, key}, *sub.Member, 1)
		rs.indexMember(l, c, sub.Member.User)
		j.Members = rs.listMembers(l, c, key)
	}
	if sub.IsCounted {
		rs.listen(l, c, RosterName{CountRoster, key})
		sub.count(table, key, 1)
	}
}

// count adds delta to the subscribers of key, and reports the result to the observer.
func (r RosterRequest) count(table *Rosters, key string, delta int) {
	if total := table.add(RosterName{CountRoster, key}, Member{}, delta); r.Observer != nil {
		r.Observer.Counted(key, total)
	}
}

// Leave is called when the subscription s of c ends.
func (rs *rosters) Leave(l *loop, c *conn, s *subscription) {
	at := subscriptionID{c.index, s.ref}
	sub, ok := rs.subs[at]
	if !ok {
		return
	}
	rs.subs = without(rs.subs, at)
	key, table := l.subs.NameOf(s.ref).name, &l.g.rosters
	if sub.Observer != nil {
		sub.Observer.Stopped(key, sub.user())
	}
	if sub.Member != nil {
		name := RosterName{MemberRoster, key}
		rs.stopListening(l, c, name)
		table.add(name, *sub.Member, -1)
	}
	if sub.IsCounted {
		sub.count(table, key, -1)
		rs.stopListening(l, c, RosterName{CountRoster, key})
	}
}

// Member returns the Roster.Member of the subscription, and reports whether there is one.
func (s Subscription) Member() (Member, bool) {
	if sub := s.findLive(); sub != nil {
		if member := s.l.rosters.subs[subscriptionID{s.c.index, sub.ref}].Member; member != nil {
			return *member, true
		}
	}
	return Member{}, false
}

// Members returns the present value of Join.Members, or nil if the client is no member. The client
// is then sent only the later changes, so it must get this list.
func (s Subscription) Members() []Member {
	if _, ok := s.Member(); !ok {
		return nil
	}
	return s.l.rosters.listMembers(s.l, s.c, s.key)
}

// listMembers makes c a listener of the members of key, and returns them.
func (rs *rosters) listMembers(l *loop, c *conn, key string) []Member {
	members := rs.listen(l, c, RosterName{MemberRoster, key}).members
	l.requests.AddEffort(len(members) / membersPerStep)
	return members
}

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

// A client can be a member of a key as a user without being that user. Bans and removals must find
// such a client, even after it has left that key, because it may still subscribe to others.

// indexMember enters c into Gateway.members under user. It removes the other users of c that no
// subscription names any more, so the entries of a connection are limited.
func (rs *rosters) indexMember(l *loop, c *conn, user string) {
	if rs.IsMemberAs(c, user) {
		return
	}
	isCurrent := map[string]bool{}
	for s := range c.subscriptions() {
		isCurrent[rs.subs[subscriptionID{c.index, s.ref}].user()] = true
	}
	kept := []*identifiedConn{{number: Session{l, c}.Number()}}
	kept[0].identity.User, _ = l.g.members.Add(user, kept[0], 0)
	for _, e := range rs.memberUsers[c.index] {
		if isCurrent[e.identity.User] {
			kept = append(kept, e)
		} else {
			l.g.members.Remove(e.identity.User, e)
		}
	}
	rs.memberUsers = with(rs.memberUsers, c.index, kept)
}

// Forget removes c, which is closing, from Gateway.members and ends its watchlist.
func (rs *rosters) Forget(l *loop, c *conn) {
	rs.StopWatching(l, c)
	for _, e := range rs.memberUsers[c.index] {
		l.g.members.Remove(e.identity.User, e)
	}
	rs.memberUsers = without(rs.memberUsers, c.index)
}

// VisitUserOrMember is like VisitUser, but also visits the connections whose latest Roster.Member,
// or any current one, has the given user.
func (g *Gateway) VisitUserOrMember(ctx context.Context, user string, f func(Session)) error {
	// A loop may be about to add a member that it has checked just before a ban.
	if err := g.AwaitLoops(ctx); err != nil {
		return err
	}
	numbers := append(g.users.Numbers(user), g.members.Numbers(user)...)
	slices.Sort(numbers)
	return g.VisitSessions(ctx, slices.Compact(numbers), func(s Session) {
		if s.User() == user || s.l.rosters.IsMemberAs(s.c, user) {
			f(s)
		}
	})
}

// IsMemberAs reports whether Gateway.members has c under user.
func (rs *rosters) IsMemberAs(c *conn, user string) bool {
	return slices.ContainsFunc(rs.memberUsers[c.index], func(e *identifiedConn) bool { return e.identity.User == user })
}
