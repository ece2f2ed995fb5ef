package gateway

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"gopush/internal/message"
)

// rosterProtocol writes a line for each list of members, and for each change.
type rosterProtocol struct{ plainProtocol }

func (rosterProtocol) Joined(_ Session, dst []byte, joins []Join) ([]byte, bool) {
	for _, j := range joins {
		if j.Why != 0 {
			dst = fmt.Appendf(dst, "refused: %v\n", j.Err)
		}
		if j.Members != nil {
			dst = append(dst, "list"...)
			for _, m := range j.Members {
				dst = append(dst, " "+m.User...)
			}
			dst = append(dst, '\n')
		}
	}
	return dst, true
}

func (rosterProtocol) AppendChange(dst []byte, c *RosterChange) []byte {
	if c.Kind == MemberRoster {
		return fmt.Appendf(dst, "%s %s\n", [...]string{"left", "joined"}[min(c.Count, 1)], c.Member.User)
	}
	return fmt.Appendf(dst, "%s=%d\n", c.Name, c.Count)
}

func (f *redisLoop) dialWith(p Protocol) *conn {
	c := f.dial()
	f.setup.startSubscriber(f.loop, c, p, new([]int64{0}), nil)
	return c
}

// joinNow subscribes c to the key "k" without running a turn.
func (f *redisLoop) joinNow(c *conn, j Join) {
	j.Key, j.Encoding = "k", plain{}
	from := len(f.requests.Answers)
	f.subs.Subscribe(f.loop, c, []Join{j})
	f.requests.SendAnswers(f.loop, c, from)
}

// applyRosterLines returns the members that a client knows after it has read the given output.
func applyRosterLines(t *rapid.T, output string) map[string]bool {
	var known map[string]bool
	for line := range strings.Lines(output) {
		switch words := strings.Fields(line); {
		case words[0] == "list":
			known = map[string]bool{}
			for _, user := range words[1:] {
				known[user] = true
			}
		case known == nil || known[words[1]] == (words[0] == "joined"):
			t.Fatalf("%q changes nothing in the output\n%s", line, output)
		case words[0] == "joined":
			known[words[1]] = true
		default:
			delete(known, words[1])
		}
	}
	return known
}

// In this model test, members come and go on this node and on another one, while changes wait in
// the loop. Each line must change the client's list, and the list must be right in the end.
func TestMembersFollowFromTheListAndItsChanges(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		f, name := newRedisLoop(t), RosterName{MemberRoster, "k"}
		conns := []*conn{f.dialWith(rosterProtocol{}), f.dialWith(rosterProtocol{}), f.dialWith(rosterProtocol{})}
		local, remote := map[*conn]string{}, map[string]bool{}
		user, client := rapid.SampledFrom([]string{"a", "b", "c"}), rapid.SampledFrom(conns)
		f.g.rosters.hold([]RosterName{name}, 1)
		rt.Repeat(map[string]func(*rapid.T){
			"join or leave": func(rt *rapid.T) {
				if c := client.Draw(rt, "client"); local[c] == "" {
					local[c] = user.Draw(rt, "user")
					f.joinNow(c, Join{Roster: RosterRequest{Member: &Member{User: local[c]}}})
				} else {
					Session{f.loop, c}.Unsubscribe("k", Live)
					delete(local, c)
				}
			},
			"remote": func(rt *rapid.T) {
				e, isComplete := RosterEntry{Member{User: user.Draw(rt, "user")}, rapid.IntRange(0, 1).Draw(rt, "count")}, rapid.Bool().Draw(rt, "complete")
				if isComplete {
					clear(remote)
				}
				delete(remote, e.User)
				if e.Count > 0 {
					remote[e.User] = true
				}
				f.g.rosters.SetRemote("other", name, []RosterEntry{e}, isComplete)
			},
			"node dies":   func(*rapid.T) { f.g.rosters.RemoveNode("other"); clear(remote) },
			"input queue": func(*rapid.T) { f.drainQueue() },
			"one write":   func(*rapid.T) { f.runTasks(1) },
		})
		f.turn()
		for _, user := range local {
			remote[user] = true
		}
		for _, c := range conns {
			if got := applyRosterLines(rt, f.got[c.fd].String()); local[c] != "" && !maps.Equal(got, remote) {
				rt.Fatalf("a client knows the members %v, want %v", got, remote)
			}
		}
		for _, c := range conns {
			f.closeNow(c, PeerClosed)
		}
		f.g.rosters.hold([]RosterName{name}, -1)
		if f.g.rosters.byName != nil || f.rosters.feeds != nil || f.rosters.subs != nil {
			rt.Fatalf("rosters are left after all clients have gone: %v", f.g.rosters.byName)
		}
	})
}

// changedEntries is a RosterPeers that collects the users whose entries have changed.
type changedEntries struct{ users []string }

func (*changedEntries) Follow(RosterName, bool)             {}
func (*changedEntries) Sync(context.Context)                {}
func (c *changedEntries) Changed(_ RosterName, user string) { c.users = append(c.users, user) }

// Another node reads an entry only when it is notified of a change. Its copy must still be right.
func TestPeersLearnOfEachChangeOfAnEntry(t *testing.T) {
	t.Parallel()
	for _, kind := range []RosterKind{MemberRoster, CountRoster, UserRoster} {
		table, name, member := newRedisLoop(t).g.Rosters(), RosterName{kind, "k"}, Member{}
		if kind == MemberRoster {
			member.User = "a"
		}
		peers, copied := new(changedEntries), 0
		table.SetPeers(peers)
		for step, delta := range []int{1, 1, -1, -1, 1, -1} {
			table.add(name, member, delta)
			for _, user := range peers.users {
				copied = table.Local(name, user).Count
			}
			peers.users = nil
			if want := table.Local(name, member.User).Count; copied != want {
				t.Errorf("after step %d, the copy of %v has the count %d, want %d", step, name, copied, want)
			}
		}
	}
}

func TestFullRosterAdmitsOnlyItsUsers(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	for _, step := range [][2]string{{"a", "list a\n"}, {"b", "refused: the key has too many members\n"}, {"a", "list a\n"}} {
		c := f.dialWith(rosterProtocol{})
		f.joinNow(c, Join{Roster: RosterRequest{Member: &Member{User: step[0]}, MaxMembers: 1}})
		f.turn()
		f.want(c, step[1])
	}
}

func TestRestlessMemberCannotFillTheFeed(t *testing.T) {
	t.Parallel()
	f, name := newRedisLoop(t), RosterName{MemberRoster, "k"}
	c := f.dialWith(rosterProtocol{})
	f.joinNow(c, Join{Roster: RosterRequest{Member: &Member{User: "a"}}})
	for i := range 10 * maxPendingChanges {
		f.g.rosters.SetRemote("other", name, []RosterEntry{{Member{User: "b"}, 1 - i%2}}, false)
	}
	f.turn()
	lines := slices.Collect(strings.Lines(f.got[c.fd].String()))
	if last := lines[len(lines)-1]; len(lines) > 2*maxPendingChanges || last != "left b\n" {
		t.Errorf("the client got %d lines that end with %q, want at most %d that end with the leave", len(lines), last, 2*maxPendingChanges)
	}
}

func TestLargeCountIsNotSentForEachChange(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	c := f.dialWith(rosterProtocol{})
	f.joinNow(c, Join{Roster: RosterRequest{IsCounted: true}})
	for _, remote := range []int{0, 5, 200, 201} {
		f.g.rosters.SetRemote("other", RosterName{CountRoster, "k"}, []RosterEntry{{Count: remote}}, false)
		f.turn()
	}
	f.want(c, "k=1\nk=6\nk=201\n")
}

func TestWatcherLearnsOfFirstAndLastConnection(t *testing.T) {
	t.Parallel()
	f := newRedisLoop(t)
	signIn := func(user string, watched ...string) *conn {
		s := Session{f.loop, f.dialWith(rosterProtocol{})}
		s.SetIdentity(message.Identity{User: user})
		s.WatchUsers(watched)
		f.turn()
		return s.c
	}
	watcher := signIn("w", "u", "w", "u")
	f.want(watcher, "u=0\nw=1\n")
	first, second := signIn("u"), signIn("u")
	f.closeNow(first, PeerClosed)
	f.turn()
	f.want(watcher, "u=1\n")
	f.closeNow(second, PeerClosed)
	f.turn()
	f.want(watcher, "u=0\n")
	f.closeNow(watcher, PeerClosed)
	if f.g.rosters.byName != nil || f.memory.extra != nil {
		t.Errorf("rosters are left after all clients have gone: %v", f.g.rosters.byName)
	}
}
