package occupancy_test

import (
	"testing"

	"gopush/internal/feature/occupancy"
)

func TestMemberLeavesWithItsLastNode(t *testing.T) {
	simulate(t, func(c *cluster, _, b, d *node) {
		const key, user = "room", "ann\nof two lines"
		b.Joined(key, user, occupancy.Client{User: user})
		d.Joined(key, user, occupancy.Client{User: user})
		b.Left(key, user)
		c.expectAfter(4*grace, "joined", user+key)
		d.stop()
		c.setMembers("a", "b")
		c.expectAfter(4*grace, "joined left", user+key)
	})
}
