package gateway

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// RosterPeers exchanges the entries of rosters with the other nodes. Follow and Changed are called
// under the lock of the Rosters, so they must not block or call the Rosters.
type RosterPeers interface {
	// Follow is called when this node starts or stops needing the other nodes' entries of a roster.
	// After a start, the entries must be passed to Rosters.SetRemote, beginning with complete
	// lists.
	Follow(name RosterName, isNeeded bool)
	// Changed is called when this node's entry for a user has changed; see Rosters.Local.
	Changed(name RosterName, user string)
	// Sync returns when Rosters.SetRemote has got everything that the other nodes knew of the
	// needed rosters at the time of the call. It waits only briefly for a node that does not
	// answer.
	Sync(ctx context.Context)
}

// RosterEntry is one node's share of a roster: the connections of a member, or all connections if
// the roster is not a MemberRoster. A node reports the exact Count only for a CountRoster, and
// otherwise 0 or 1.
type RosterEntry struct {
	Member
	Count int
}

// Rosters holds the rosters of a node. It is safe for concurrent use. A roster exists while the
// node has connections in it, or needs its changes. So the connections limit the size of the table.
type Rosters struct {
	peers RosterPeers // nil without a cluster; set before the gateway runs

	mu     sync.Mutex // guards the following fields, and every roster
	byName map[RosterName]*roster
	number uint64 // the number of the last change
}

type roster struct {
	tally                             // all connections, unless this is a MemberRoster
	members map[string]*tally         // by user; has no empty tallies
	remote  map[string]map[string]int // the shares of the other nodes, by node and user
	loops   []*loop                   // the loops that have listeners
	holds   int                       // the loops, plus the requests that wait for the other nodes
}

// tally counts connections.
type tally struct {
	info         string
	local, total int
}

// rosterState is the content of a roster after the change with the given number.
type rosterState struct {
	members []Member
	count   int
	number  uint64
}

// Rosters returns the rosters of the node.
func (g *Gateway) Rosters() *Rosters { return &g.rosters }

// SetPeers connects the rosters to those of the other nodes. Call it before the gateway runs.
func (t *Rosters) SetPeers(peers RosterPeers) { t.peers = peers }

// Local returns this node's entry for a user of the named roster. The user is empty unless the
// roster is a MemberRoster.
func (t *Rosters) Local(name RosterName, user string) RosterEntry {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.byName[name]; r != nil {
		if name.Kind != MemberRoster {
			return r.localEntry(name, user)
		}
		if member := r.members[user]; member != nil {
			return member.localEntry(name, user)
		}
	}
	return RosterEntry{User: user}
}

// AllLocal returns all of this node's entries of the named roster whose Count is not 0.
func (t *Rosters) AllLocal(name RosterName) (entries []RosterEntry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byName[name]
	if r == nil {
		return nil
	}
	if r.local > 0 {
		return []RosterEntry{r.localEntry(name, "")}
	}
	for user, member := range r.members {
		if member.local > 0 {
			entries = append(entries, member.localEntry(name, user))
		}
	}
	return entries
}

func (y *tally) localEntry(name RosterName, user string) RosterEntry {
	if name.Kind == CountRoster {
		return RosterEntry{Count: y.local}
	}
	return RosterEntry{Member{user, y.info}, min(y.local, 1)}
}

// SetRemote replaces some of another node's entries of the named roster. If isComplete is true, it
// also removes that node's other entries. It ignores a roster that this node does not need.
func (t *Rosters) SetRemote(node string, name RosterName, entries []RosterEntry, isComplete bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.byName[name]; r != nil && r.holds > 0 {
		t.setShare(name, r, node, entries, isComplete)
	}
}

// RemoveNode removes all entries of another node.
func (t *Rosters) RemoveNode(node string) {
	t.mu.Lock()
	names := slices.Collect(maps.Keys(t.byName))
	t.mu.Unlock()
	for _, name := range names { // The event loops need the lock in between.
		t.SetRemote(node, name, nil, true)
	}
}

func (t *Rosters) setShare(name RosterName, r *roster, node string, entries []RosterEntry, isComplete bool) {
	share := r.remote[node]
	var absent map[string]int
	if isComplete {
		absent = maps.Clone(share)
	}
	set := func(e RosterEntry) {
		t.count(name, r, e.Member, e.Count-share[e.User])
		if e.Count == 0 {
			share = without(share, e.User)
		} else {
			share = with(share, e.User, e.Count)
		}
	}
	for _, e := range entries {
		set(e)
		delete(absent, e.User)
	}
	for user := range absent {
		set(RosterEntry{User: user})
	}
	if share == nil {
		r.remote = without(r.remote, node)
	} else {
		r.remote = with(r.remote, node, share)
	}
}

// add adds delta connections of this node to a roster, and returns the new sum of all nodes.
func (t *Rosters) add(name RosterName, member Member, delta int) (total int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.ensure(name)
	y := t.count(name, r, member, delta)
	y.local += delta
	if t.peers != nil && (name.Kind == CountRoster || y.local == 0 || y.local == delta) {
		t.peers.Changed(name, member.User)
	}
	t.removeIfUnused(name, r)
	return y.total
}

// count adds delta to the total of a member, and returns the member's tally. If listeners can see
// the difference, it posts a change to their loops. The lock keeps the changes in order.
func (t *Rosters) count(name RosterName, r *roster, member Member, delta int) *tally {
	y := &r.tally
	if name.Kind == MemberRoster {
		y = r.members[member.User]
		if y == nil {
			y = &tally{info: member.Info}
			r.members = with(r.members, member.User, y)
		}
	}
	y.total += delta
	if y.total == 0 {
		r.members = without(r.members, member.User)
	}
	if delta != 0 && (name.Kind == CountRoster || y.total == 0 || y.total == delta) {
		t.number++
		change := numberedChange{RosterChange{name, Member{member.User, y.info}, y.total}, t.number}
		for _, l := range r.loops {
			l.post(func(l *loop) { l.rosters.enqueue(l, change) })
		}
	}
	return y
}

func (t *Rosters) ensure(name RosterName) *roster {
	r := t.byName[name]
	if r == nil {
		r = new(roster)
		t.byName = with(t.byName, name, r)
	}
	return r
}

func (t *Rosters) removeIfUnused(name RosterName, r *roster) {
	if r.holds == 0 && r.total == 0 && r.members == nil {
		t.byName = without(t.byName, name)
	}
}

// hold makes the node need the named rosters if delta is 1, and undoes that if delta is -1.
func (t *Rosters) hold(names []RosterName, delta int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range names {
		t.addHolds(name, t.ensure(name), delta)
	}
}

func (t *Rosters) addHolds(name RosterName, r *roster, delta int) {
	r.holds += delta
	if t.peers != nil && (r.holds == 0 || r.holds == delta) {
		t.peers.Follow(name, r.holds > 0)
	}
	if r.holds == 0 {
		for node := range r.remote {
			t.setShare(name, r, node, nil, true)
		}
		t.removeIfUnused(name, r)
	}
}

func (t *Rosters) isHeld(name RosterName) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byName[name]
	return r != nil && r.holds > 0
}

// listen returns the state of a roster for a new listener in the loop l. If that is the loop's
// first listener, the later changes are posted to l.
func (t *Rosters) listen(name RosterName, l *loop, isFirst bool) rosterState {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.ensure(name)
	if isFirst {
		r.loops = append(r.loops, l)
		t.addHolds(name, r, 1)
	}
	state := rosterState{make([]Member, 0, len(r.members)), r.total, t.number}
	for user, member := range r.members {
		state.members = append(state.members, Member{user, member.info})
	}
	return state
}

// stopListening is called when the loop l has lost its last listener of the named roster.
func (t *Rosters) stopListening(name RosterName, l *loop) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byName[name]
	r.loops = slices.DeleteFunc(r.loops, func(other *loop) bool { return other == l })
	t.addHolds(name, r, -1)
}

// IsFull reports whether the subscription j would exceed Roster.MaxMembers.
func (t *Rosters) IsFull(j *Join) bool {
	if j.Roster.Member == nil || j.Roster.MaxMembers == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.byName[RosterName{MemberRoster, j.Key}]
	return r != nil && len(r.members) >= int(j.Roster.MaxMembers) && r.members[j.Roster.Member.User] == nil
}
