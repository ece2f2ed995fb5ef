package occupancy_test

import (
	"testing"
	"time"
)

func TestNodeThatDoesNotLeadDecidesNothing(t *testing.T) {
	simulate(t, func(c *cluster, a, b, _ *node) {
		c.locked(func() { a.view = []string{"b", "a", "d"} }) // Node b still reports to node a.
		b.Online("u")
		c.expectAfter(grace, "", "u")

		c.locked(func() { a.view = nil })
		c.expectAfter(grace, "online", "u")
	})
}

func TestUnconfirmedDepartureIsDecidedWhenAllMembersAnswerAgain(t *testing.T) {
	simulate(t, func(c *cluster, _, b, d *node) {
		b.Online("u")
		time.Sleep(time.Second)
		c.locked(func() { d.unknownTopic = "occupancy.ask" })
		b.Offline("u")
		c.expectAfter(3*grace, "online", "u")

		c.locked(func() { d.unknownTopic = "" })
		c.expectAfter(grace, "online offline", "u")
	})
}

func TestSweepThatFindsNothingWritesNothing(t *testing.T) {
	simulate(t, func(c *cluster, a, b, _ *node) {
		b.Online("u")
		time.Sleep(time.Second)
		c.setFaults(func() bool {
			c.t.Error("the sweep has written to the store")
			return false
		})

		a.Recheck()
		time.Sleep(grace)
		c.setFaults(nil)
	})
}
