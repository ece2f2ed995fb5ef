package occupancy_test

import (
	"testing"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/feature/occupancy"
	"gopush/internal/store"
)

func (n *node) occupy(key, user string) {
	n.Occupied(key)
	n.Subscribed(key, occupancy.Client{User: user})
}

func TestRefusedVisitCausesOnlyLossNotices(t *testing.T) {
	simulate(t, func(c *cluster, _, b, _ *node) {
		c.locked(func() { c.refused = "greedy" })
		b.occupy("short", "greedy")
		b.occupy("shared", "greedy")
		b.occupy("long", "greedy")
		c.expectAfter(time.Second, "lost", events.ClientLimit)
		b.Vacated("short")
		b.Subscribed("shared", occupancy.Client{User: "modest"})
		c.expectAfter(time.Second, "occupied", "shared")
		c.expectAfter(30*time.Second, "", "short", "long")
		c.expectAfter(0, "lost", events.ClientLimit)

		c.locked(func() { c.refused = "" })
		c.expectAfter(3*time.Minute, "occupied", "long")
		c.expectAfter(0, "", "short")
		c.expectAfter(0, "lost lost", events.ClientLimit)
	})
}

func TestKeyIsVacatedWhenItsRefusedSubscriberLeavesLast(t *testing.T) {
	simulate(t, func(c *cluster, a, b, _ *node) {
		c.locked(func() { c.refused = "greedy" })
		a.occupy("k", "modest")
		b.occupy("k", "greedy")
		a.Vacated("k")
		c.expectAfter(2*grace, "occupied", "k")
		b.Vacated("k")
		c.expectAfter(2*grace, "occupied vacated", "k")
	})
}

const recordSet = "occupancy:names"

func (c *cluster) records() []store.Item {
	items, err := c.ListItems(c.t.Context(), recordSet, "", "", 0)
	if err != nil {
		c.t.Fatal(err)
	}
	return items
}

// replaceRecords replaces all records in the store.
func (c *cluster) replaceRecords(with []store.Item) {
	if err := c.DeleteItems(c.t.Context(), c.records()); err != nil {
		c.t.Fatal(err)
	}
	if err := c.PutItems(c.t.Context(), with); err != nil {
		c.t.Fatal(err)
	}
}

func TestIDsAreNewAfterTheStoreHasGoneBack(t *testing.T) {
	simulate(t, func(c *cluster, _, b, _ *node) {
		b.Online("u")
		time.Sleep(time.Second)
		snapshot := c.records()
		b.Offline("u")
		time.Sleep(2 * grace)
		b.Online("u")
		c.expectAfter(time.Second, "online offline online", "u")
		c.replaceRecords(snapshot)
		c.locked(func() { clear(c.idemKeys) })
		b.Offline("u")
		c.expectAfter(2*grace, "online offline online offline", "u")
	})
}

func TestEventsContinueAfterOnlyTheRecordsWereLost(t *testing.T) {
	simulate(t, func(c *cluster, _, b, _ *node) {
		b.Online("u")
		b.Offline("u")
		c.expectAfter(2*grace, "online offline", "u")
		c.replaceRecords(nil)
		b.Online("u")
		b.Offline("u")
		c.expectAfter(2*grace, "online offline online offline", "u")
		c.expectAfter(0, "lost", events.StoreLoss)
	})
}

func TestArrivalThatIsDecidedInTwoPeriodsCausesOneEvent(t *testing.T) {
	simulate(t, func(c *cluster, a, b, _ *node) {
		const period = 10 * time.Minute
		b.Online("earlier")
		time.Sleep(time.Until(time.Now().Truncate(period).Add(period - time.Second)))
		before := c.records()
		b.Online("u")
		time.Sleep(2 * time.Second)

		c.replaceRecords(before) // A second leader has read the store before the first one wrote.
		a.Recheck()
		c.expectAfter(grace, "online", "u")
	})
}
