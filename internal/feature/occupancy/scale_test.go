package occupancy_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestReplacingANodeSendsNoNamesOfOtherNodes(t *testing.T) {
	for name, replace := range map[string]func(*cluster, *node){
		"clean restart": func(c *cluster, d *node) {
			end := d.BeginDrain(0)
			c.setMembers("a", "b")
			end()
			d.stop()
			time.Sleep(time.Second)
			c.start("d")
			c.setMembers("a", "b", "d")
		},
		"crash": func(c *cluster, d *node) {
			d.stop()
			c.locked(func() { c.running["a"].Recheck() }) // This sweep fails again and again.
			time.Sleep(2 * grace)
			c.setMembers("a", "b")
		},
		"standby": func(c *cluster, d *node) {
			standby := c.start("d")
			c.locked(func() { c.running["d"], standby.view = d, []string{"a", "b"} })
			time.Sleep(3 * grace)
			d.stop()
			c.locked(func() { c.running["d"], standby.view = standby, nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster, _, b, d *node) {
				users := make([]string, 1200)
				for i := range users {
					users[i] = fmt.Sprintf("%036d", i)
					b.Online(users[i])
				}
				d.Online("lost")
				time.Sleep(time.Second)
				c.traffic.Store(0)

				replace(c, d)
				c.expectAfter(4*grace, "online offline", "lost")
				c.expectAfter(0, "online", users...)
				if perUser := int(c.traffic.Load()) / len(users); perUser >= len(users[0]) {
					c.t.Errorf("the nodes sent %d bytes for each user, want less than one name", perUser)
				}
			})
		})
	}
}

func TestSweepAsksAboutLongNamesInSeveralRequests(t *testing.T) {
	simulate(t, func(c *cluster, _, _, d *node) {
		users := make([]string, 32)
		for i := range users {
			users[i] = fmt.Sprint(i, strings.Repeat("x", 16<<10))
			d.Online(users[i])
		}
		time.Sleep(time.Second)

		d.stop()
		c.setMembers("a", "b")
		c.expectAfter(2*grace, "online offline", users...)

		var largest int
		c.locked(func() { largest = c.largest })
		if all := len(users) * len(users[0]); largest >= all {
			c.t.Errorf("a request has %d bytes, want less than the %d of all names", largest, all)
		}
	})
}

func TestSweepCoversANodeOfThePreviousRelease(t *testing.T) {
	simulate(t, func(c *cluster, _, b, d *node) {
		c.locked(func() { b.unknownTopic = "occupancy.census" })
		b.Online("stays")
		d.Online("lost")
		time.Sleep(time.Second)
		d.stop()
		c.setMembers("a", "b")
		c.expectAfter(2*grace, "online offline", "lost")
		c.expectAfter(0, "online", "stays")

		c.setMembers("a")
		time.Sleep(2 * grace)
		c.setMembers("a", "b")
		c.expectAfter(2*grace, "online offline online", "stays")
	})
}

// slowAnswer is just within the time for which the leader waits for an answer.
const slowAnswer = 240 * time.Millisecond

func TestDelaysOfASlowNodeDoNotAddUp(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, nodes := newCluster(t, "0", "1", "2", "3", "4", "5", "6", "7", "8", "slow")
		c.locked(func() { nodes[9].latency = slowAnswer })

		const perSecond = 50
		for i := range 15 * perSecond {
			nodes[i%9].Online(fmt.Sprint(i))
			nodes[i%9].Offline(fmt.Sprint(i))
			time.Sleep(time.Second / perSecond)

			if arrived := i - perSecond; arrived >= 0 {
				c.expectAfter(0, "online", fmt.Sprint(arrived))
			}
			if left := i - perSecond*int(1+grace/time.Second); left >= 0 {
				c.expectAfter(0, "online offline", fmt.Sprint(left))
			}
		}
	})
}

func TestUserWhoReturnsWhileANodeIsAskedStaysOnline(t *testing.T) {
	simulate(t, func(c *cluster, a, b, d *node) {
		c.locked(func() { d.latency = slowAnswer })
		b.Online("u")
		time.Sleep(50 * time.Millisecond) // The nodes report every 100 milliseconds.
		b.Offline("u")
		time.Sleep(grace + 100*time.Millisecond)
		a.Online("u") // Node a has just denied that it has the user.
		c.expectAfter(2*grace, "online", "u")
	})
}
