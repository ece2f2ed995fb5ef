package registrytest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"gopush/internal/testkit/testenv"
)

// In these tests, a member is a simulated process, and a report is the list of serving nodes that
// its registry passes to it. Each member reaches the server through a Proxy, which injects faults.
// Most checks have this form:
//
//	g.wantReported(all, serving{b})   each member of "all" must soon be told that only b serves
//	g.wantReported(all, all)          the members of "all" must see exactly each other

func testJoinAndLeave(t *testing.T, g *group) {
	a, b, c := g.open("n1"), g.open("n2"), g.open("n3")
	all := []*member{a, b, c}
	g.wantReported(all, serving{})
	for i, m := range all {
		m.join()
		g.wantReported(all, serving(all[:i+1]))
	}

	for i, m := range all {
		m.leave()
		remaining := serving(all[i+1:])
		late := g.open(fmt.Sprint("late", i)) // A new process must never see the node that has left.
		g.wantReported([]*member{late}, remaining)
		if _, count := late.lastReport(); count != 1 {
			t.Errorf("a process started after Leave of %s got the reports %+v, want only the final one", m.node.Name, late.reportsSince(0))
		}
		g.wantReported(all, remaining)
	}

	b.join()
	g.wantReported(all, serving{b})
	b.leave()
	b.leave() // a second Leave is harmless
	g.wantReported(all, serving{})
}

func testKill(_ *testing.T, g *group) {
	g.wantRemovalAfterSession(g.startJoined("n2", "n3"), g.kind.Timeout)
}

// wantRemovalAfterSession starts and kills a process of the node n1. It checks that the given
// members drop the node, but not before a session with the given timeout can have expired.
func (g *group) wantRemovalAfterSession(members []*member, timeout time.Duration) {
	g.t.Helper()
	// The time counts from the start of the process, because its last renewal is not known.
	started := time.Now()
	victim := g.joinWithShortSession("n1")
	g.wantReported(members, append(serving{victim}, members...))
	victim.kill()
	g.wantReported(members, members)
	if took := time.Since(started); took < timeout*9/10 {
		g.t.Errorf("the killed process was removed %v after its start, want no sooner than its session of %v can have ended", took, timeout)
	}
}

// testStandby starts three processes of the node n1, which must serve in the order of their joins.
func testStandby(_ *testing.T, g *group) {
	first := g.joinWithShortSession("n1")
	second, third := g.open("n1"), g.open("n1")
	watcher := g.startJoined("n2")[0]
	second.join()
	third.join()
	g.wantReported([]*member{first, second, third, watcher}, serving{first, watcher})

	survivors := []*member{second, third, watcher}
	before := reportCounts(survivors)
	first.kill()
	g.wantReported(survivors, serving{second, watcher})
	second.leave()
	g.wantReported(survivors, serving{third, watcher})

	second.join()                  // It now waits behind the third.
	last := g.startJoined("n3")[0] // A member that sees n3 has also seen that join.
	g.wantReported(survivors, serving{third, watcher, last})
	g.wantAlwaysReported(survivors, before, "n1", "n2")
}

// testLostSession cuts a process off until its session has expired. It must register again by
// itself, and must never see itself disappear.
func testLostSession(_ *testing.T, g *group) {
	other, lost := g.startJoined("n2")[0], g.joinWithShortSession("n1")
	all := []*member{lost, other}
	g.wantReported(all, all)
	before := reportCounts([]*member{lost})

	lost.proxy.Freeze()
	g.wantReported([]*member{other}, serving{other})
	g.wantHealth([]*member{lost}, false)

	lost.proxy.Thaw()
	g.wantReported(all, all)
	g.wantHealth(all, true)
	g.wantAlwaysReported([]*member{lost}, before, "n1")

	lost.leave()
	g.wantReported(all, serving{other})
}

// testBrokenConnection closes connections while their sessions last, which must cause no report.
func testBrokenConnection(t *testing.T, g *group) {
	all := g.startJoined("n1", "n2", "n3")
	before := reportCounts(all)
	for range 5 {
		for _, m := range all {
			m.proxy.Break()
		}
		g.wantHealth(all, true)
	}
	last := g.startJoined("n4")[0] // a member that sees n4 has also seen all earlier changes
	g.wantReported(all, append(serving{last}, all...))
	for i, m := range all {
		if reports := m.reportsSince(before[i]); len(reports) != 1 {
			t.Errorf("%s got the report %+v, want the fourth node alone", m.node.Name, reports)
		}
	}
}

// testServerFailover gives two processes three addresses of the server. Each address fails in turn.
// It closes the connections of one process, and stays silent for the other.
func testServerFailover(_ *testing.T, g *group) {
	if g.kind.HasOneAddress {
		return
	}
	// A process needs most of its session to notice a silent server. The rest must outlast a stall.
	const addresses = 3
	timeout := 2 * g.kind.Timeout
	cut, frozen := g.openWith("n1", timeout, addresses), g.openWith("n2", timeout, addresses)
	cut.join()
	frozen.join()
	watcher := g.startJoined("n3")[0]
	all := []*member{cut, frozen, watcher}
	g.wantReported(all, all)

	before := reportCounts(all)
	for i := range addresses {
		cut.proxies[i].Cut()
		frozen.proxies[i].Freeze()
		// Wait long enough for a session to expire if its process fails to renew it.
		<-time.After(timeout * 5 / 4)
		g.wantHealth(all, true)
		cut.proxies[i].Restore()
		frozen.proxies[i].Thaw()
	}
	g.wantNoReports(all, before)

	cut.leave()
	frozen.leave()
	g.wantReported(all, serving{watcher})
}

// testDelayedWatch makes changes while one process gets the server's data late.
func testDelayedWatch(_ *testing.T, g *group) {
	watchers := g.startJoined("n1", "n2")
	prompt, late := watchers[0], watchers[1]
	late.proxy.Delay(g.kind.Timeout / 8)

	returner, victim := g.startJoined("n3")[0], g.joinWithShortSession("n4")
	returner.leave()
	returner.join()
	all := []*member{prompt, late, returner, victim}
	g.wantReported(all, all)

	victim.kill()
	survivors := []*member{prompt, late, returner}
	g.wantReported(survivors, survivors)

	late.proxy.Delay(0)
	returner.leave()
	g.wantReported(watchers, watchers)
}

// testTwoPrefixes runs two clusters, one under the prefix of the other. Both have a node n1.
func testTwoPrefixes(t *testing.T, g *group) {
	below := newGroup(t, g.kind, g.server, g.prefix+"/below")
	ours, theirs := g.startJoined("n1", "n2"), below.startJoined("n1", "n3")
	g.wantReported(ours, ours)
	below.wantReported(theirs, theirs)

	ourN1, ourN2 := ours[0], ours[1]
	theirN1, theirN3 := theirs[0], theirs[1]
	ourN1.leave()
	theirN3.leave()
	g.wantReported(ours, serving{ourN2})
	below.wantReported(theirs, serving{theirN1})
	g.wantNeverReported(ours, "n3")
}

func testInvalidEntries(t *testing.T, g *group) {
	g.kind.CreateInvalidEntries(t, g.server.Addr, g.prefix, "n1")
	all := g.startJoined("n1", "n2")
	g.wantReported(all, all)
	g.kind.CreateInvalidEntries(t, g.server.Addr, g.prefix, "n2")
	all = append(all, g.startJoined("n3")...)
	g.wantReported(all, all)
}

// testCancelledJoin lets a Join time out. The node must not appear when the server is reachable
// again.
func testCancelledJoin(t *testing.T, g *group) {
	watcher := g.startJoined("n2")[0]
	m := g.open("n1")
	m.proxy.Cut()
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	if err := m.Join(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("Join without a server = %v, want %v", err, context.DeadlineExceeded)
	}

	m.proxy.Restore()
	last := g.startJoined("n3")[0]
	all := []*member{m, watcher, last}
	g.wantReported(all, serving{watcher, last})
	g.wantNeverReported([]*member{watcher}, "n1")

	m.join()
	g.wantReported(all, all)
}

// testRandomJoinsAndLeaves makes the processes of 20 nodes join, leave, lose connections and die in
// random order. In the end, every surviving process must see the correct nodes.
func testRandomJoinsAndLeaves(t *testing.T, g *group) {
	const nodes, steps = 20, 120
	seed := testenv.Seed(t)
	random := rand.New(rand.NewPCG(seed, seed))
	members, joined := make([]*member, nodes), make([]bool, nodes)
	for range steps {
		i := random.IntN(nodes)
		switch m := members[i]; {
		case m == nil:
			members[i], joined[i] = g.open(fmt.Sprintf("n%02d", i)), false
		case random.IntN(5) == 0:
			m.proxy.Break()
		case random.IntN(8) == 0:
			m.kill()
			members[i] = nil
		case joined[i]:
			m.leave()
			joined[i] = false
		default:
			m.join()
			joined[i] = true
		}
	}
	var living, serves []*member
	for i, m := range members {
		if m != nil {
			living = append(living, m)
		}
		if m != nil && joined[i] {
			serves = append(serves, m)
		}
	}
	g.wantReported(living, serves)
}
