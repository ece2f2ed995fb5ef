package occupancy_test

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/testkit/testenv"
)

// simulate runs a test on three nodes with a simulated clock. The first node is the leader.
func simulate(t *testing.T, test func(c *cluster, a, b, d *node)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, nodes := newCluster(t, "a", "b", "d")
		test(c, nodes[0], nodes[1], nodes[2])
	})
}

func TestReturnWithinGraceCausesNoEvent(t *testing.T) {
	simulate(t, func(c *cluster, _, b, d *node) {
		const user = "not UTF-8: \xff"
		b.Online(user)
		c.expectAfter(time.Second, "online", user)
		b.Offline(user)
		time.Sleep(grace - time.Second)
		d.Online(user)
		c.expectAfter(4*grace, "online", user)
		d.Offline(user)
		c.expectAfter(grace-time.Second, "online", user)
		c.expectAfter(2*time.Second, "online offline", user)
	})
}

func TestIDsAreNewAfterTheRecordHasExpired(t *testing.T) {
	simulate(t, func(c *cluster, a, b, d *node) {
		b.stop()
		d.stop()
		c.setMembers("a")
		for i := range 2 {
			a.Online("u")
			a.Offline("u")
			c.expectAfter(4*grace, strings.TrimSpace(strings.Repeat("online offline ", i+1)), "u")
			a.stop()
			time.Sleep(12 * time.Minute)
			a = c.start("a")
		}
	})
}

func TestUsersOfDeadLeaderGoOffline(t *testing.T) {
	simulate(t, func(c *cluster, a, b, _ *node) {
		var lost []string
		for i := range 1200 { // This is more than a page of a sweep.
			lost = append(lost, fmt.Sprint(i))
			a.Online(lost[i])
		}
		a.Online("returns")
		time.Sleep(time.Second)
		a.stop()
		c.setMembers("b", "d")
		c.expectAfter(grace-time.Second, "online", lost...)
		b.Online("returns")
		c.expectAfter(2*time.Second, "online offline", lost...)
		c.expectAfter(0, "online", "returns")
	})
}

func TestRestartWithoutChangeOfMembers(t *testing.T) {
	simulate(t, func(c *cluster, _, b, _ *node) {
		b.Online("lost")
		b.Online("returns")
		time.Sleep(time.Second)
		b.stop()
		b = c.start("b")
		time.Sleep(time.Second)
		b.Online("new")
		b.Offline("new")
		c.expectAfter(grace+time.Second, "online offline", "new")
		b.Online("returns")
		c.expectAfter(grace, "online offline", "lost")
		c.expectAfter(0, "online", "returns")
	})
}

func TestStandbyTakesOverWithoutChangeOfMembers(t *testing.T) {
	simulate(t, func(c *cluster, _, b, _ *node) {
		b.Online("lost")
		b.Online("returns")
		standby := c.start("b")
		c.locked(func() { c.running["b"], standby.view = b, []string{"a", "d"} })
		time.Sleep(time.Minute)

		b.stop()
		c.locked(func() { c.running["b"], standby.view = standby, nil })
		time.Sleep(grace - time.Second)
		standby.Online("returns")
		c.expectAfter(grace, "online offline", "lost")
		c.expectAfter(0, "online", "returns")
	})
}

func TestLeaderThatWasFrozenCorrectsAnInterimLeader(t *testing.T) {
	simulate(t, func(c *cluster, a, b, _ *node) {
		c.locked(func() { a.view = []string{"a"} }) // As in a deploy, it knows of no other node.
		a.Online("stays")
		a.Online("reconnects")
		time.Sleep(2 * grace)

		c.locked(func() { a.frozenUntil, b.view = time.Now().Add(3*grace), []string{"b"} })
		c.expectAfter(2*grace, "online offline", "stays", "reconnects")
		b.stop()

		time.Sleep(grace - time.Second)
		a.Offline("reconnects")
		time.Sleep(2 * time.Second) // The leader returns meanwhile.
		a.Online("reconnects")
		c.expectAfter(grace, "online offline online", "stays", "reconnects")
	})
}

func TestSlowDrainCausesNoEventsForUsersWhoReturn(t *testing.T) {
	simulate(t, func(c *cluster, a, b, _ *node) {
		b.Online("late")
		b.Online("lost")
		time.Sleep(time.Second)
		end := b.BeginDrain(20 * time.Second)
		c.setMembers("a", "d")
		b.Offline("lost")
		time.Sleep(30 * time.Second)
		b.Offline("late")
		end()
		b.stop()
		c.expectAfter(22*time.Second, "online", "late", "lost")
		a.Online("late")
		c.expectAfter(grace, "online offline", "lost")
		c.expectAfter(0, "online", "late")
	})
}

func TestUsersOfNodeTakenForDeadComeBackOnline(t *testing.T) {
	simulate(t, func(c *cluster, _, b, _ *node) {
		b.Online("u")
		time.Sleep(time.Second)
		c.setMembers("a", "d")
		c.expectAfter(2*grace, "online offline", "u")
		c.setMembers("a", "b", "d")
		c.expectAfter(2*grace, "online offline online", "u")
	})
}

func TestLeaderCorrectsTheDecisionsOfASecondLeader(t *testing.T) {
	simulate(t, func(c *cluster, a, _, d *node) {
		a.Online("u")
		time.Sleep(time.Second)
		c.locked(func() { d.view = []string{"d", "b"} }) // Node a notices nothing.
		c.expectAfter(2*grace, "online offline", "u")
		c.locked(func() { d.view = nil })
		c.expectAfter(2*grace, "online offline online", "u")
	})
}

func TestLateReportDoesNotLeaveUserOnline(t *testing.T) {
	simulate(t, func(c *cluster, _, b, _ *node) {
		c.locked(func() { b.delays = true })
		b.Online("u")
		b.Offline("u")
		time.Sleep(2 * grace)
		var deliver func()
		c.locked(func() { b.delays, deliver = false, b.late[0] })
		c.expectAfter(time.Second, "online offline", "u")
		deliver()
		c.expectAfter(2*grace, "online offline online offline", "u")
	})
}

func TestSilentMemberDelaysOnlyDepartures(t *testing.T) {
	simulate(t, func(c *cluster, a, b, d *node) {
		d.stop()
		b.Online("u")
		b.Offline("u")
		c.expectAfter(3*grace, "online", "u")
		if a.stats.Err() == nil {
			c.t.Error("the leader reports no delay")
		}
		if err := b.stats.Err(); err != nil {
			c.t.Errorf("the node that has reported the departure has the error %v, want none", err)
		}
		c.setMembers("a", "b")
		c.expectAfter(2*grace, "online offline", "u")
	})
}

func TestMemoryForDeparturesIsBounded(t *testing.T) {
	simulate(t, func(c *cluster, _, b, _ *node) {
		b.stop() // Nothing is reported, as during an outage.
		long := strings.Repeat("x", 60<<10)
		for i := range 1500 {
			user := strconv.Itoa(i) + long
			b.Online(user)
			b.Offline(user)
		}
		if dropped := b.stats.Dropped.Load(); dropped < 300 {
			c.t.Errorf("%d names were dropped, want at least 300", dropped)
		}
	})
}

func TestEventsAlternateUnderRandomFaults(t *testing.T) {
	simulate(t, func(c *cluster, a, b, d *node) {
		seed := testenv.Seed(c.t)
		random, faults := rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
		c.setFaults(func() bool { return faults.IntN(5) == 0 })
		nodes, at := []*node{a, b, d}, make([]*node, 10) // "at" has the node of each user, or nil.
		for range 200 {
			user, i := random.IntN(len(at)), random.IntN(len(nodes))
			switch old := nodes[i]; {
			case random.IntN(30) == 0:
				old.stop()
				nodes[i] = c.start(old.name)
				c.setMembers(old.name, nodes[(i+1)%3].name, nodes[(i+2)%3].name)
				for user := range at {
					if at[user] == old {
						at[user] = nil
					}
				}
			case at[user] == nil:
				at[user] = old
				old.Online(fmt.Sprint(user))
			default:
				at[user].Offline(fmt.Sprint(user))
				at[user] = nil
			}
			time.Sleep(time.Duration(random.Int64N(int64(2 * time.Second))))
		}
		c.setFaults(nil)
		time.Sleep(4 * grace)
		for user, n := range at {
			history := c.history(fmt.Sprint(user))
			rest := strings.TrimSpace(strings.ReplaceAll(history, "online offline", ""))
			if n == nil && rest != "" || n != nil && (rest != "online" || !strings.HasSuffix(history, "online")) {
				c.t.Errorf("user %d (connected: %v) has the events %q", user, n != nil, history)
			}
		}
	})
}
