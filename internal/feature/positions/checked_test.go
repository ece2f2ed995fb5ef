package positions

import (
	"strconv"
	"testing"
	"time"
)

func slotOfUser(i int) slot { return slot{"k", device(strconv.Itoa(i), "phone")} }

// countChecked returns how many of the first n users have a checked slot.
func countChecked(c *checkedSlots, n int, now time.Time) (found int) {
	for i := range n {
		if c.has(slotOfUser(i), now) {
			found++
		}
	}
	return found
}

func TestCheckedSlotsDoNotDisplaceEachOther(t *testing.T) {
	t.Parallel()
	const limit = 5000
	c, now := newCheckedSlots(limit*memoryPerCheckedSlot), time.Now()
	for i := range 2 * limit {
		c.add(slotOfUser(i), now)
	}
	if n := countChecked(c, 2*limit, now); n != 2*limit {
		t.Errorf("%d of %d slots are checked", n, 2*limit)
	}

	c.add(slotOfUser(2*limit), now)
	if n := countChecked(c, 2*limit, now); n != limit {
		t.Errorf("%d slots are checked after the limit was exceeded, want the newest %d", n, limit)
	}
}

func TestCheckedSlotsExpireAtDifferentTimes(t *testing.T) {
	t.Parallel()
	const slots = 1000
	c, now := newCheckedSlots(0), time.Now()
	for i := range slots {
		c.add(slotOfUser(i), now)
	}
	if n := countChecked(c, slots, now.Add(checkPeriod/2)); n < slots/4 || n > slots*3/4 {
		t.Errorf("%d of %d slots are checked after half a period, want about half", n, slots)
	}
	if n := countChecked(c, slots, now.Add(checkPeriod)); n != 0 {
		t.Errorf("%d slots are checked after a whole period", n)
	}
}

func TestRemovedSlotIsCheckedInNeitherMap(t *testing.T) {
	t.Parallel()
	c, now := newCheckedSlots(2*memoryPerCheckedSlot), time.Now()
	for _, user := range []int{0, 1, 0, 2} {
		c.add(slotOfUser(user), now)
	}

	c.remove(slotOfUser(0), now)
	c.removeAllOf("1")
	if n := countChecked(c, 3, now); n != 1 || !c.has(slotOfUser(2), now) {
		t.Errorf("%d slots are checked, want only the one that was not removed", n)
	}
}
